#!/usr/bin/env bash
# The profile of record: this machine, its limits, and Millrace beside them.
set -euo pipefail
usage() {
  cat <<'TEXT'
perf/run.sh [--cluster] [--quick] [--brokers LIST] [--rows LIST] [--out DIR] [--dir DIR] [more]

Builds Millrace and its load generators, measures what this machine can do, runs the workloads of record against
Millrace and against brokers that do nothing, and prints a table. About 25 minutes. No argument is
needed. Results are left in perf/out/<time>/: result.json, result.csv, table.txt, and profiles/ with a
CPU profile and an allocation profile of every row, and flame graphs where perf is installed.

  --quick          a survey of three minutes: what this machine takes and what limits it, on one screen and in report.md;
                   with --rows, --systems, --rounds or --cluster: fewer rows, in one short round
  --brokers LIST   the survey against running brokers, at full speed; it creates topics named millrace-perf-* and deletes them
  --replicas N     with --brokers: replicas of those topics (default: that of the brokers)
  --command-config FILE   with --brokers: Kafka's client settings for TLS and SASL
  --rows LIST      only these, separated by commas; W3* means all that begin so (perf/README.md lists them);
                   cores: the costs of each thread with 16 loops and 8 shards, and a model of 16 and 64 cores
  --systems LIST   only these: null, null+flush, null+wait, cached, D2, D2+log; with --cluster null, D2, D2x3, cachedx3
  --binary FILE    the Millrace binary (default: a new build)
  --port N         the brokers listen on consecutive ports from N on (default: on free ones)
  --out DIR        where the results go
  --dir DIR        directory on the disk to measure (default: $TMPDIR, or /tmp); it needs about 20 GB
  --rounds N       rounds of every row, each in the other direction (default: 3 of the rows
                   that others are held against, 1 of the rest)
  --duration D     window of one run (default 3s)
  --soak D         window of the mixed row W9 (30m for the soak of record)
  --loop=false     no rows on an ext4 with a journal in a file (they need root)
  --flames=false   no flame graphs
  --kafka DIR      only the rows of operations (R10k, R50; with --cluster W7-catchup, W7-partitions, W7-kill), on Millrace
                   and on the Apache Kafka in DIR/libs, which is not warmed up; perf/compare.sh compares loads

  --cluster        the rows W7 instead: three brokers on this machine, three replicas, min.insync.replicas=2, and the
                   same loads on one broker beside them. About an hour, or five minutes with --quick
  --backlog N      bytes that a follower catches up (1000000000, with --quick 200000000)
  --partitions N   partitions of the row of many partitions (3000, with --quick 300)
  --kills N        faults of each kind (20, with --quick 2)

Every produce run ends by reading back all acknowledged records; the exit code is not 0 if one is missing.
TEXT
}
part='' rows=''
for a in "$@"; do
  case ${a%%=*} in
  -h | --help) usage; exit 0 ;;
  --quick | --brokers) part=--survey ;;
  --rows | --systems | --rounds | --cluster | --kafka | -rows | -systems | -rounds | -cluster | -kafka) rows=yes ;;
  esac
done
[ -z "$rows${PERF_COMMAND:-}" ] || part=
[ "${PERF_COMMAND:-}" != gate ] || part=--gate
here=$(cd "$(dirname "$0")" && pwd)
bin=$(mktemp -d "${TMPDIR:-/tmp}/perf-bin.XXXXXX")
suite=
# The suite ends what it has started when it is asked to end; it is asked by its number, and waited for.
# shellcheck disable=SC2317,SC2329 # the trap calls it
finish() {
  if [ -n "$suite" ]; then
    kill "$suite" 2>/dev/null || true
    wait "$suite" 2>/dev/null || true
  fi
  rm -rf "$bin"
}
trap finish EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP
"$here/build.sh" "$bin" $part
cd "$here/.."
"$bin/suite" "${PERF_COMMAND:-run}" --bin "$bin" "$@" &
suite=$!
code=0
wait "$suite" || code=$?
suite=
exit "$code"
