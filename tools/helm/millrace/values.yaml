# Nodes with a vote: 3 or 5; three stand one failure. 1 is a broker alone. The chart refuses a later change without growFrom.
nodes: 3
# The former value of nodes, in the upgrade that raises it. The new nodes then join, whatever bootstrap says. See docs/kubernetes.md.
growFrom: 0
# Nodes without a vote that join later. They hold and lead partitions like the others. Drain and remove a node before you lower this.
extraNodes: 0

# Whether the voters may form a new cluster if all their volumes are empty. Set it to false once the cluster runs: then a node that has lost its volume
# can only join. That restarts nothing. Empty: true until a helm upgrade finds all nodes ready, which helm template and Argo CD never do.
bootstrap: ""

# How long a node that is to stop goes on serving while the quorum or min.insync.replicas depends on it. Choose more than a node needs
# to restart and catch up.
stopWaitSeconds: 600

image:
  repository: millrace
  tag: ""                      # the chart's appVersion
  pullPolicy: IfNotPresent
# Secrets with the credentials of the registry.
imagePullSecrets: []
#  - name: registry

# Broker settings under Kafka's names, for all nodes.
config: {}
#  num.partitions: 6
#  log.retention.hours: 168
#  millrace.audit.file: stdout                # the audit trail, for the collector of container logs
#  millrace.tier.url: s3://bucket/prefix      # tiered storage; the credentials come from serviceAccount or extraEnv

# Clients log in over TLS and may do only what millrace acl allows, and the nodes show each other certificates. Names of secrets:
secure:
  certificates: ""             # files of `millrace cert create`, for *.NAME-nodes.NAMESPACE.svc; empty: everyone who reaches the nodes may do everything
  adminPassword: ""            # with the key "password": that of the user admin, who is added at the first start
  metricsToken: ""             # with the key "token", without a newline: the bearer token with which Prometheus gets the metrics of topics
                               # and groups. While you replace it, the key "token.previous" keeps the old one valid
  port: 9092                   # of SASL_SSL
  # A running cluster is protected in two upgrades. In the first one, with another port above, this is true: clients can use
  # both ports, and the cluster is still open.
  keepPlaintext: false

# A listener for clients outside Kubernetes, and a Service for each node. It uses SASL_SSL if secure.certificates is set, and the certificate
# must then be valid for the hosts below. In host and annotations, {node} stands for the node's id.
external:
  type: ""                     # NodePort or LoadBalancer; empty: no such listener
  host: ""                     # what clients connect to, such as kafka-{node}.example.com; empty with NodePort: the IPv4 address of the pod's machine
  hosts: []                    # instead of host: a name or an IP address for each node, in the order of their ids
  port: 9094                   # of the listener and the load balancers
  firstNodePort: 30092         # with NodePort, node N has this port + N on the machines
  annotations: {}              # of the Services
  #  external-dns.alpha.kubernetes.io/hostname: kafka-{node}.example.com
  spec: {}                     # further fields of the Services
  #  loadBalancerSourceRanges: [192.0.2.0/24]
  #  externalTrafficPolicy: Local             # ACLs, quotas and the audit trail then see the client's address

# The service account of the nodes, to which a cloud gives the role for tiered storage. Without one they use the default of the
# namespace, as its other pods do.
serviceAccount:
  create: false
  name: ""                     # of an existing account, or of the one to create; empty: that of the nodes' StatefulSet
  annotations: {}              # of the account that is created
  #  eks.amazonaws.com/role-arn: arn:aws:iam::111122223333:role/millrace

storage:
  size: 100Gi                  # docs/kubernetes.md has the steps to raise it later
  className: ""                # the cluster's default; use local disks where you can

resources:
  requests: {cpu: "2", memory: 4Gi}
  limits: {memory: 4Gi}

# Secret with the key "secret" that the nodes prove to each other. Empty: helm install makes one. helm template and Argo CD need a name here.
clusterSecret: ""

# Who may reach the ports. The ports for clients are open to all, nodes reach each other on 9192, and operators need 9644.
networkPolicy:
  enabled: true
  # Pods that may use the admin address, besides the nodes: metrics, and orders of `millrace cluster`. An entry without
  # a namespaceSelector means the namespace of the release.
  adminFrom:
    - podSelector: {matchLabels: {app.kubernetes.io/name: prometheus}}
    - podSelector: {matchLabels: {app.kubernetes.io/name: prometheus}}
      namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}

# A PodMonitor, with which the Prometheus Operator scrapes all metrics.
podMonitor:
  enabled: false
  labels: {}                   # those by which your Prometheus selects PodMonitors
  #  release: kube-prometheus-stack

# The user and group that the nodes run as, and the group of their volumes. auto: the platform assigns them, as OpenShift does.
userId: 65532

# The default profile of container runtimes refuses io_uring. The broker then uses worker threads, which costs some latency but no bulk
# rate. {type: Unconfined} allows io_uring, and so does a profile of your own with io_uring_setup, io_uring_enter and io_uring_register.
seccompProfile: {type: RuntimeDefault}

# Further variables, volumes and mounts of the nodes, as Kubernetes writes them.
extraEnv: []
#  - {name: SSL_CERT_DIR, value: /etc/company-ca}
#  - {name: AWS_SECRET_ACCESS_KEY, valueFrom: {secretKeyRef: {name: tier, key: secret-key}}}
extraVolumes: []
#  - {name: company-ca, configMap: {name: company-ca}}
extraVolumeMounts: []
#  - {name: company-ca, mountPath: /etc/company-ca, readOnly: true}

nodeSelector: {}
affinity: {}
tolerations: []
# Spread the nodes over machines.
topologyKey: kubernetes.io/hostname
