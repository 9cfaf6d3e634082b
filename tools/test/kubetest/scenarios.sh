#!/usr/bin/env bash
# scenarios.sh NAME runs the function scenario_NAME on the Kubernetes of cluster.sh.
set -euo pipefail
# shellcheck source=tools/test/kubetest/lib.sh
. "$(dirname "$0")/lib.sh"

# begin installs a release as the manual does, and creates the topic of the load.
begin() {
  manual Kubernetes
  retry 120 on_node topic create orders --partitions 6
}

secrets() {
  openssl rand -hex 12 >password
  manual "Secure a cluster"
}

scenario_update() {
  disks 3
  begin
  step "a rolling update, with another user id and an unknown value"
  load
  says 'WARNING.*"replicaCount"' upgrade --wait --set config.num.partitions=6,userId=1234,replicaCount=5
  healthy
  verify
  says '^1234 1234 1234$' kubectl get pods -o jsonpath='{..spec.securityContext.runAsUser}'
  step "delete one pod"
  load
  kubectl delete pod events-millrace-1
  healthy
  verify
  step "delete all pods"
  load
  kubectl delete pods --all
  healthy
  verify
}

scenario_grow() {
  disks 6
  begin
  load
  manual Grow
  healthy
  refused "node 3 is still in the cluster" upgrade --set extraNodes=0
  manual Shrink
  healthy
  manual Grow
  healthy
  manual Shrink
  verify
  load
  manual "Replace a lost volume"
  healthy
  verify
}

scenario_one_to_three() {
  disks 3
  VALUES=(--set nodes=1)
  begin
  load
  refused "growFrom=1" upgrade --set nodes=3
  manual Grow 2
  healthy
  verify
  [ "$(on_node cluster status | grep -c ' voter ')" = 3 ] || fail "the cluster does not have three voters"
}

# A bad setting holds up the rollout. The other pods keep their settings through a further upgrade and a crash.
scenario_typo() {
  disks 3
  begin
  load
  upgrade --set config.log.retention.hour=24 >/dev/null
  retry 300 says 'log.retention.hour\b' kubectl logs events-millrace-2
  upgrade --set config.num.partitions=2 >/dev/null
  step "a crash during the rollout"
  crash events-millrace-0
  step "a crash without the ConfigMap, which helm rollback deletes before the pods"
  kubectl delete configmap "$(kubectl get pod events-millrace-1 -o jsonpath='{.spec.volumes[?(@.name=="config")].configMap.name}')"
  crash events-millrace-1
  verify
  load
  step "helm rollback"
  helm rollback events 2
  rolled_out
  verify
}

scenario_volumes() {
  grep -qw xfs /proc/filesystems || { echo "SKIPPED: larger volumes need a kernel with XFS: modprobe xfs"; return; }
  disks 4 expandable mkfs.xfs
  VALUES=(--set "storage.className=expandable,extraNodes=1")
  begin
  healthy
  load
  local before dir
  before=$(incarnations)
  refused "Enlarge the volumes" upgrade --set storage.size=200Gi
  manual "Enlarge the volumes"
  says '^(200Gi ?){6}$' kubectl get pvc,statefulset -o jsonpath='{..spec.resources.requests.storage}'
  for dir in $(kubectl get pvc -o jsonpath='{..volumeName}'); do # the part of a storage driver
    dir=/var/lib/volumes/$dir
    truncate -s 2G "$dir.img"
    losetup --set-capacity "$(findmnt -fno SOURCE "$dir")"
    xfs_growfs "$dir" >/dev/null
  done
  retry 120 says '^3 .* 1\.[5-9] GiB' on_node cluster disks # the free space of the last node
  rolled_out
  verify
  [ "$before" = "$(incarnations)" ] || fail "a pod was restarted"
}

scenario_outside() {
  disks 3
  begin
  load
  manual "Clients outside Kubernetes"
  healthy
  verify
  step "a client outside, through an update"
  BROKERS=10.88.0.1:30092,10.88.0.1:30093,10.88.0.1:30094 CLIENT=(ip netns exec outside)
  load
  upgrade --wait --set config.num.partitions=6 >/dev/null
  healthy
  verify
  step "listeners in config"
  BROKERS=events-millrace.$NS.svc:9092 CLIENT=()
  load
  upgrade --wait --set external.type= --set-json 'config={"listeners": "PLAINTEXT://:9092,OTHER://:9095",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT"}' >/dev/null
  healthy
  verify
  BROKERS=events-millrace.$NS.svc:9095
  load
  verify
}

# balancers does the part of a cloud: it gives each external Service an address and a DNS name.
balancers() {
  local node
  for node in 0 1 2; do
    echo "198.51.100.1$node node-$node.kafka.example.com" >>/etc/netns/outside/hosts
    retry 600 kubectl patch service "events-millrace-external-$node" --subresource status \
      -p "{\"status\": {\"loadBalancer\": {\"ingress\": [{\"ip\": \"198.51.100.1$node\"}]}}}"
  done
}

# The release is secured from the start, pulls from a private registry, and then gets load balancers.
scenario_secure_new() {
  disks 3
  secrets
  REGISTRY=localhost:5001
  kubectl create secret docker-registry registry --docker-server $REGISTRY --docker-username puller --docker-password secret
  VALUES=(--set "secure.certificates=events-certs,secure.adminPassword=events-admin,imagePullSecrets[0].name=registry,image.pullPolicy=Always"
    --set-json 'affinity={"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms":
      [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["node"]}]}]}}}')
  manual Kubernetes
  load_as_admin
  balancers &
  manual "Clients outside Kubernetes" 2
  healthy
  verify
  manual "Manage topics"
  step "a client outside"
  BROKERS=node-0.kafka.example.com:9094 CLIENT=(ip netns exec outside)
  load_as_admin
  kubectl delete pod events-millrace-1
  healthy
  verify
}

scenario_secure() {
  disks 3
  begin
  secrets
  load
  manual "Secure a cluster" 2
  manual "Secure a cluster" 3
  verify
  BROKERS=events-millrace.$NS.svc:9093
  load_as_admin
  manual "Secure a cluster" 4
  healthy
  verify
  manual "Manage topics"
  says payments on_node topic list --command-config /data/ops.properties
}

# A release of the previous chart gets this one with its old values, at first with a typo.
scenario_upgrade() {
  [ -d "$PREVIOUS" ] || { echo "SKIPPED: the upgrade needs the previous release, which cannot be built from this clone"; return; }
  disks 3
  helm install events "$PREVIOUS/chart" --wait --set "image.repository=$REGISTRY/millrace,config.num.partitions=6" >/dev/null
  retry 120 on_node topic create orders
  load
  step "an upgrade with a typo"
  upgrade --set config.log.retention.hour=24 >/dev/null
  retry 300 says 'log.retention.hour\b' kubectl logs events-millrace-2
  crash events-millrace-0
  verify
  load
  step "helm rollback"
  helm rollback events
  rolled_out
  step "the upgrade"
  upgrade --wait >/dev/null
  healthy
  on_node cluster finalize
  healthy
  verify
  says "^($REGISTRY/millrace:$VERSION ?){3}\$" kubectl get pods -o jsonpath='{..spec.containers[0].image}'
}

exec 3>&1 # for leave, which may run while the output of a command is redirected
enter "${1//_/-}"
trap leave EXIT
"scenario_$1"
