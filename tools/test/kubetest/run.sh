#!/usr/bin/env bash
# Tests the image and the Helm chart of `make dist` on a real Kubernetes of one machine: make kube-test.
#
#   RUN    names of scenarios, separated by spaces or commas; by default all that $all below lists
#   JOBS   how many scenarios run side by side (3)
#   DIST   the directory with the files of the release (dist)
#
# It needs root, cgroup v1, most of a core and 4 GB of disk. It installs missing programs with apt-get and micromamba. All else
# happens in the namespaces of sandbox.sh, which have no route out.
#
#   sandbox.sh    makes the namespaces, and removes what was made in them
#   cluster.sh    starts Kubernetes, its DNS, a registry and a machine outside of the cluster
#   scenarios.sh  the scenarios, which run the commands of docs/kubernetes.md; lib.sh has their functions
#   image.sh      the scenario "image": docs/install.md under Podman
#   load.py       a producer with acks=all that reads its records back
set -euo pipefail
here=$(dirname "$(realpath "$0")")
cd "$here/../../.."

# The longest come first.
all=(grow secure update upgrade outside typo secure_new one_to_three volumes image)
debian=(containerd runc containernetworking-plugins iptables iproute2 skopeo docker-registry podman kcat gcc libc6-dev openssl perl e2fsprogs xfsprogs)
conda=(kubernetes-{server,node,client}"=1.34" kubernetes-helm=4 etcd coredns python-confluent-kafka)

skip() { echo "SKIPPED: the test on Kubernetes $*"; exit 0; }

# scenario NAME COMMAND... runs a scenario, and records its line of the summary.
scenario() {
  local name=$1 began=$SECONDS result=ok
  shift
  timeout --foreground 30m "$@" </dev/null 2>&1 | tee "$RESULTS/$name.log" | sed -u "s/^/$name: /" || result=FAILED
  ! grep -q '^SKIPPED' "$RESULTS/$name.log" || result=${result/ok/skipped}
  printf '%-7s %4d s  %-13s %s\n' "$result" $((SECONDS - began)) "$name" \
    "$(awk '$1 == "acknowledged" {n += $2} END {if (n) print n, "records acknowledged under load"}' "$RESULTS/$name.log")" >"$RESULTS/$name"
}

if [ "${1:-}" = --inside ]; then
  shift
  "$here/cluster.sh"
  running=0
  for name; do
    if ((++running > JOBS)); then wait -n; fi
    scenario "$name" "$here/scenarios.sh" "$name" &
  done
  wait
  exit
fi

read -ra names <<<"$(tr ',|' '  ' <<<"${RUN:-}")"
[ "${names[*]:-.}" != . ] || names=("${all[@]}")
for name in "${names[@]}"; do
  [[ " ${all[*]} " == *" $name "* ]] || { echo "there is no scenario $name: RUN takes ${all[*]}" >&2; exit 2; }
done

[ "$(id -u)" = 0 ] || skip "needs root"
grep -q '^[1-9][0-9]*:memory:' /proc/self/cgroup || skip "needs cgroup v1: boot with systemd.unified_cgroup_hierarchy=0"
unshare --net --mount --pid --cgroup --fork true 2>/dev/null || skip "needs unshare of util-linux, and the permission to create namespaces"
losetup --find >/dev/null 2>&1 || skip "needs loop devices"
command -v dpkg-query >/dev/null || skip "needs Debian or Ubuntu, with the packages ${debian[*]}"
DIST=$(realpath "${DIST:-dist}") TOOLS=${XDG_CACHE_HOME:-$HOME/.cache}/millrace-kube/tools
for path in "$PWD" "$DIST" "$TOOLS" "${TMPDIR:-/tmp}"; do
  [[ ! $path/ =~ ^/(var/(lib|log|cache|tmp)|opt|run|dev/shm)/ ]] || skip "cannot use $path, because its sandbox hides ${BASH_REMATCH[0]}"
done
VERSION=$(sed -n 's/^version: //p' tools/helm/millrace/Chart.yaml)
[ -e "$DIST/millrace-chart-$VERSION.tgz" ] || { echo "$DIST has no release $VERSION: run make dist" >&2; exit 2; }

missing=()
for package in "${debian[@]}"; do
  [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
done
if [ ${#missing[@]} != 0 ]; then
  (
    if [ ! -e /usr/sbin/policy-rc.d ]; then # the packages must not start their services
      trap 'rm /usr/sbin/policy-rc.d' EXIT
      printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d
    fi
    # --no-remove: Docker's own packages conflict with Debian's containerd.
    apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get -o DPkg::Lock::Timeout=600 install -y -qq --no-remove --no-install-recommends "${missing[@]}"
  ) || skip "lacks programs: apt-get install ${missing[*]}"
fi
if [ ! -x "$TOOLS/bin/kubelet" ] || ! "$TOOLS/bin/python" -c 'import confluent_kafka' 2>/dev/null; then
  create=(micromamba create -q -y -p "$TOOLS" -c conda-forge "${conda[@]}")
  { command -v micromamba >/dev/null && "${create[@]}"; } || skip "lacks Kubernetes: install micromamba, or run ${create[*]}"
fi

RESULTS=$(mktemp -d)
trap 'rm -rf "$RESULTS"' EXIT
export DIST TOOLS VERSION RESULTS JOBS=${JOBS:-3} PREVIOUS=$RESULTS/previous

# The scenario "upgrade" starts with the binary and the chart of the previous release.
if [[ " ${names[*]} " == *" upgrade "* ]] && binary=$(tools/dev/previous-release.sh); then
  mkdir "$PREVIOUS" && cp "$binary" "$PREVIOUS/millrace"
  git archive "$(sed -n 's/^commit=\([0-9a-f]*\).*/\1/p' tools/dev/previous-release.sh):tools/helm/millrace" --prefix chart/ | tar -x -C "$PREVIOUS"
fi

on_kubernetes=()
for name in "${names[@]}"; do
  if [ "$name" = image ]; then scenario image "$here/sandbox.sh" "$here/image.sh"; else on_kubernetes+=("$name"); fi
done
[ ${#on_kubernetes[@]} = 0 ] || "$here/sandbox.sh" "$here/run.sh" --inside "${on_kubernetes[@]}" || true # the summary names what did not run

echo
echo "== Summary, after $SECONDS s"
for name in "${names[@]}"; do
  cat "$RESULTS/$name" 2>/dev/null || printf 'FAILED          %-13s did not run\n' "$name"
done | tee "$RESULTS/summary"
! grep -q ^FAILED "$RESULTS/summary"
