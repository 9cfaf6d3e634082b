#!/usr/bin/env bash
# Ordinary days beside the previous release: the speed half of the gate, on other disks, over a slow link, and during restarts.
set -euo pipefail
usage() {
  cat <<'TEXT'
perf/days.sh [disks|restarts|link] [more flags of perf/gate.sh]

Runs this tree and the previous release in alternation, and fails if this tree is clearly worse or cannot be judged. The model volumes
need root, FUSE and mkfs.xfs. The default is all three:

  disks      bulk producers and a consumer of old records on model volumes of 0.5 and 10 ms, the latter also without io_uring,
             and waiting tasks on a RAM disk
  restarts   a rolling restart under load, and a replica that catches up
  link       three replicas with a round trip of 70 ms between the nodes
TEXT
}
days=(disks restarts link)
case ${1:-} in
-h | --help) usage; exit 0 ;;
disks | restarts | link) days=("$1"); shift ;;
esac
failed=()
for day in "${days[@]}"; do
  case $day in
  disks) rows=W1-ram,V-bulk8,V-old1,V-far-bulk8,V-far-old1,V-far-solo-bulk-pwrite,V-far-solo-old-pwrite ;;
  restarts) rows=D-restart,V-catchup ;;
  link) rows='L-*' ;;
  esac
  "$(dirname "$0")/gate.sh" --only speed --rows "$rows" --out "perf/out/days/$day" "$@" || failed+=("$day")
done
[ ${#failed[@]} = 0 ] || { echo "days.sh: FAILED: ${failed[*]}" >&2; exit 1; }
