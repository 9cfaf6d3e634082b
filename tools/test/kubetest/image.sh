#!/usr/bin/env bash
# Runs the Podman commands of docs/install.md, and then a tightly limited container with the admin address on the same volume.
set -euo pipefail
# shellcheck source=tools/test/kubetest/lib.sh
. "$(dirname "$0")/lib.sh"
cd "$DIST"
cat >/etc/containers/containers.conf <<END
containers = {default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]}
engine = {cgroup_manager = "cgroupfs", events_logger = "file", runtime = "runc"}
END

commands=$(printed install.md Container 1)
eval "$commands"
retry 60 kcat -b localhost:9092 -L
seq 1000 | timeout 60 kcat -b localhost:9092 -P -t orders
podman rm --force --latest

# shellcheck disable=SC2016 # the backticks are Markdown
read -ra admin < <(sed -n 's/^- Metrics and probes need `\([^`]*\)`.*/\1/p' "$HERE/../../../docs/install.md")
podman run -d -p 9092:9092 -v millrace:/data -e MILLRACE_ADVERTISED_ADDR=localhost "${admin[@]}" \
  --read-only --read-only-tmpfs=false --cap-drop ALL --security-opt no-new-privileges --memory 256m --cpus 0.5 "millrace:$VERSION"
retry 60 "$TOOLS/bin/python" -c 'import urllib.request; urllib.request.urlopen("http://127.0.0.1:9644/readyz", timeout=5)'
[ "$(timeout 60 kcat -b localhost:9092 -C -t orders -e -q | sort -n)" = "$(seq 1000)" ] || fail "the new container lacks records"
