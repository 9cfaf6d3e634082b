#!/usr/bin/env bash
# Millrace beside Apache Kafka, on this machine, under the same load.
set -euo pipefail
usage() {
  cat <<'TEXT'
perf/compare.sh KAFKA_HOME [--rows LIST] [--out DIR] [--dir DIR] [more]

Runs the same loads against Millrace (D2: it flushes before it acknowledges) and against Apache Kafka, with its defaults
(K1: it flushes nothing) and with flush.messages=1 (K2). Each system is warmed up until it has stopped improving, and
then measured in alternating rounds. KAFKA_HOME has Kafka's jars in libs/, as its download has; Java is needed.
The run takes 40 minutes at most, and writes perf/out/<time>/kafka.json after each row.

  --dry-run        print the rows and their times, and end
  --rows LIST      only these, separated by commas; B16* means all that begin so (perf/README.md lists them)
  --cluster        only the rows of three nodes
  --systems LIST   only these: D2, K1, K2, D2+log, other
  --other FILE     another Millrace binary, such as the last release, which runs as the system "other"
  --budget D       time for the whole run (40m); what the rows do not need goes to longer warm-ups
  --warmup-cap D   longest warm-up of one system for one row (150s)
  --rounds N       rounds of every row (3)
  --duration D     measured time of one round (3s)
  --quick          only show that everything runs: one short round, hardly any warm-up
  --out DIR        where the result file goes
  --dir DIR        directory on the disk to measure ($TMPDIR, or /tmp); an eighth of the disk and 20 GB should be free
  --ram-dir DIR    directory on a RAM disk (/dev/shm)
  --port N         the brokers listen on consecutive ports from N on (default: on free ones)

`go run ./perf/suite page FILE` puts a result file into the repository, and generates the comparison in BENCHMARKS.md
and perf/plots/kafka.svg from it.
TEXT
}
cluster=()
case ${1:-} in
'' | -h | --help) usage; [ -n "${1:-}" ]; exit ;;
--cluster) cluster=(--cluster); shift ;;
esac
case ${1:-} in '' | -*) usage >&2; exit 2 ;; esac
kafka=$(cd "$1" && pwd)
shift
ls "$kafka"/libs/kafka-clients-*.jar >/dev/null 2>&1 || { echo "compare.sh: no Kafka in $kafka/libs" >&2; exit 2; }
command -v java >/dev/null || { echo "compare.sh: java is not installed" >&2; exit 2; }
PERF_COMMAND=compare exec "$(dirname "$0")/run.sh" --kafka "$kafka" "${cluster[@]}" "$@"
