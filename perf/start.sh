#!/usr/bin/env bash
# What a broker with many partitions takes: memory, and the time of a stop and of a start, after a clean stop and after kill -9,
# with nothing of its directory in the page cache.
set -euo pipefail
usage() {
  cat <<'TEXT'
perf/start.sh [--partitions N] [--dir DIR]

Starts a broker on an empty directory below DIR (default: perf/out), gives it a topic of N partitions (default 10000, the most that
one request creates), writes records to all of them, and stops and starts it. Prints the figures of each start.
TEXT
}
partitions=10000 dir=
while [ $# -gt 0 ]; do
  case $1 in
  -h | --help) usage; exit 0 ;;
  --partitions) partitions=$2; shift 2 ;;
  --dir) dir=$2; shift 2 ;;
  *) usage >&2; exit 2 ;;
  esac
done
cd "$(dirname "$0")/.."
mkdir -p "${dir:=perf/out}"
exec perf/compare.sh --rows Start --partitions "$partitions" --dir "$dir"
