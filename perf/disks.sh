#!/usr/bin/env bash
# How the produce rate grows with the number of data disks, when each disk is throttled to the same bandwidth.
set -euo pipefail
usage() {
  cat <<'TEXT'
perf/disks.sh [--rate MB] [--duration SECONDS] [--dir DIR] [BINARY]

Makes four loop devices with files below DIR (default: /var/tmp), and a control group that limits the writes to each of them to
MB megabytes a second (default 50). Then it measures batches of 16 KiB on a broker with one, two and four of them, for SECONDS
each (default 12). It needs root and the controller blkio (cgroup v1) or io (v2). BINARY is bin/millrace by default.
The disk of DIR must take more than four times MB, or that disk is what is measured.
TEXT
}
rate=50 duration=12 dir=/var/tmp binary=$(dirname "$0")/../bin/millrace
while [ $# -gt 0 ]; do
  case $1 in
  -h | --help) usage; exit 0 ;;
  --rate) rate=$2; shift 2 ;;
  --duration) duration=$2; shift 2 ;;
  --dir) dir=$2; shift 2 ;;
  -*) usage >&2; exit 2 ;;
  *) binary=$1; shift ;;
  esac
done
[ -x "$binary" ] || { echo "$binary is not a program: run make build" >&2; exit 2; }
[ "$(id -u)" = 0 ] || { echo "loop devices and control groups need root" >&2; exit 2; }

exec "$(dirname "$0")/compare.sh" --rows Disks --disk-rate "$rate" --duration "${duration}s" --dir "$(realpath "$dir")" --binary "$(realpath "$binary")" --port "${KAFKA_PORT:-0}"
