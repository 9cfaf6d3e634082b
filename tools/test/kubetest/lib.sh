# shellcheck shell=bash
# Functions for the scenarios. Each scenario has a namespace and a directory of its own, and the release "events" of the manual.
[ -e /run/kubetest-sandbox ] || { echo "use run.sh" >&2; exit 2; }
HERE=$(dirname "$(realpath "${BASH_SOURCE[0]}")")

step() { echo "== $(date +%T) $*"; }
fail() { echo "FAILED: $*"; exit 1; }

# retry SECONDS COMMAND... waits until a command succeeds. Only the last attempt prints.
retry() {
  local end=$((SECONDS + $1))
  shift
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || { "$@"; return; }
    sleep 2
  done
}

# says PATTERN COMMAND... succeeds if a command does, and prints a line that matches.
says() {
  local out
  if out=$("${@:2}" 2>&1) && grep -Eq -- "$1" <<<"$out"; then return; fi
  printf '%s\nfailed, or has no line with "%s":\n%s\n' "${*:2}" "$1" "$out"
  return 1
}

# refused TEXT COMMAND... wants a command to fail with a text.
refused() {
  local out
  if out=$("${@:2}" 2>&1); then fail "not refused: ${*:2}"; fi
  says "$1" echo "$out"
}

# printed PAGE HEADING N prints the Nth block of code below a heading of the manual.
printed() {
  awk -v heading="$2" -v n="$3" '
    /^ *```/ { code = !code; if (code && within) block++; next }
    !code && sub(/^#+ /, "") { within = $0 == heading }
    code && within && block == n { print; found = 1 }
    END { exit !found }' "$HERE/../../../docs/$1" || fail "docs/$1 has no block $3 below $2" >&2
}

# manual HEADING [N] runs a block of docs/kubernetes.md, with its placeholders filled in.
manual() {
  local commands
  commands=$(printed kubernetes.md "$1" "${2:-1}" | sed "s/NAMESPACE/$NS/g; s/REGISTRY/$REGISTRY/; s/PASSWORD-FILE/password/")
  step "the manual: $1 (${2:-1})"
  eval "$commands" >>commands.log
}

# enter NAME makes the namespace of a scenario, which enforces the Pod Security level "restricted".
enter() {
  NS=$1 BROKERS=events-millrace.$1.svc:9092 REGISTRY=localhost:5000 CHART=millrace-chart-$VERSION.tgz VALUES=() CLIENT=()
  mkdir -p "$STATE/scenarios/$NS"
  cd "$STATE/scenarios/$NS" || exit
  ln -s "$DIST/$CHART" .
  cp "$KUBECONFIG" kubeconfig
  export KUBECONFIG=$PWD/kubeconfig
  {
    kubectl config set-context --current --namespace "$NS"
    kubectl create namespace "$NS"
    kubectl label namespace "$NS" pod-security.kubernetes.io/{enforce,warn}=restricted
  } >commands.log
}

# leave ends a scenario, and says what the pods were doing if it has failed.
leave() {
  local code=$? pod
  set +e
  jobs -p | xargs -r kill -KILL 2>/dev/null
  if [ $code != 0 ]; then
    tail -n 10 ./*.log
    kubectl get pods
    kubectl get events --field-selector type=Warning | tail -n 10
    for pod in $(kubectl get pods -o name); do kubectl logs --prefix --tail 15 "$pod"; done
  fi >&3
  command helm uninstall events --ignore-not-found >/dev/null || code=1
  exit "$code"
}

# helm adds $VALUES to an installation, and smaller requests, so that the pods fit on one small machine.
helm() {
  [ "$1" != install ] || set -- "$@" --set resources.requests.cpu=50m,resources.requests.memory=128Mi "${VALUES[@]}"
  command helm "$@"
}
upgrade() { helm upgrade events "$CHART" --reuse-values --timeout 15m "$@"; }
on_node() { kubectl exec events-millrace-0 -- millrace "$@"; }

# incarnations prints a text that changes when a pod is replaced or its container restarts.
incarnations() { kubectl get pods -o jsonpath='{..metadata.uid} {..restartCount}'; }

healthy() {
  retry 300 kubectl wait --for=condition=Ready --timeout=30s pods --all
  retry 180 on_node cluster status --check
}

# rolled_out replaces --wait where a pod is failing, because Helm 4 then gives up at once.
rolled_out() {
  kubectl rollout status statefulset --timeout 15m >/dev/null
  healthy
}

# crash POD kills the process of a pod, and waits until the pod is ready again.
crash() {
  local id restarts
  kubectl annotate pod "$1" refresh=now >/dev/null # a change of a pod makes the kubelet refresh its volumes at once
  read -r id restarts < <(kubectl get pod "$1" -o jsonpath='{.status.containerStatuses[0].containerID} {..restartCount}{"\n"}')
  ctr -n k8s.io task kill -s 9 "${id#*//}"
  retry 180 says "^$((restarts + 1)) true" kubectl get pod "$1" -o jsonpath='{..restartCount} {.status.containerStatuses[0].ready}'
}

# disks N [CLASS MKFS] makes empty file systems of 1 GiB that belong to root, like a cloud's disks. Kubernetes is told 100 GiB.
disks() {
  local dir
  for _ in $(seq "$1"); do
    dir=/var/lib/volumes/v$(openssl rand -hex 4)
    mkdir -p "$dir"
    truncate -s 1G "$dir.img"
    "${3:-mkfs.ext4}" -q "$dir.img"
    mount -o loop "$dir.img" "$dir"
    echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: ${dir##*/}}, spec: {capacity: {storage: 100Gi}, accessModes: [ReadWriteOnce],
 storageClassName: ${2:-local}, local: {path: $dir},
 nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}"
  done | kubectl create -f - >/dev/null
}

# load [SETTING=VALUE...] starts a producer, behind the command in $CLIENT. verify ends it, and reads its records back.
load() {
  rm -f loading
  "${CLIENT[@]}" "$TOOLS/bin/python" "$HERE/load.py" orders bootstrap.servers="$BROKERS" "$@" 2>>load.log &
  LOAD=$!
  retry 120 test -e loading
}
verify() {
  kill "$LOAD"
  wait "$LOAD"
}
load_as_admin() {
  load security.protocol=SASL_SSL ssl.ca.location=certs/ca.pem ssl.endpoint.identification.algorithm=https \
    sasl.mechanism=SCRAM-SHA-512 sasl.username=admin sasl.password="$(cat password)"
}
