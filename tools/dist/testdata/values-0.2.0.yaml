# The default values of the chart of 0.2.0, which helm upgrade --reuse-values keeps.
nodes: 3
extraNodes: 0
image:
  repository: millrace
  tag: ""
  pullPolicy: IfNotPresent
config: {}
secure:
  certificates: ""
  adminPassword: ""
storage:
  size: 100Gi
  className: ""
resources:
  requests: {cpu: "2", memory: 4Gi}
  limits: {memory: 4Gi}
clusterSecret: ""
networkPolicy:
  enabled: true
  adminFrom:
    - podSelector: {matchLabels: {app.kubernetes.io/name: prometheus}}
seccompProfile: {type: RuntimeDefault}
nodeSelector: {}
tolerations: []
topologyKey: kubernetes.io/hostname
