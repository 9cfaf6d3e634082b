#!/usr/bin/env bash
# The published benchmarks: Millrace beside Apache Kafka on this machine, and the cases of its features.
set -euo pipefail
usage() {
  cat <<'TEXT'
perf/compare.sh [KAFKA_HOME] [--rows LIST] [--out DIR] [--dir DIR] [more]

Runs the same loads against Millrace and Apache Kafka, under equal promises: both flush before they acknowledge (D2 and K2), and both
acknowledge from memory (cached and K1). D2 and K1 are the defaults of the two. Each system is warmed up until it has stopped improving,
and then measured in short alternating slices. Further rows measure mirrors, several disks, tiered storage, failover and starts.
KAFKA_HOME has Kafka's jars in libs/, as its download has; only rows with Kafka need it, and Java. A run takes two hours; give slow cores a larger --budget.
The script writes perf/out/<time>/kafka.json after each row.

  --dry-run        print the rows and their times, and end
  --publish        make the run of record: if no row fails, do what `go run ./perf/suite page` does with its result file
  --rows LIST      only these, separated by commas; B16* means all that begin so (perf/README.md lists them)
  --resume FILE    measure the missing, failed and disturbed rows of that result file, and write it with them
  --cluster        only the loads of three nodes
  --systems LIST   only loads, on these: D2, cached (Millrace with write caching), K1, K2 (Kafka with flush.messages=1),
                   K0, D2+log, D2+header, other, null+wait
  --other FILE     another Millrace binary, such as the last release, which runs as the system "other"
  --binary FILE    the Millrace binary (default: a new build)
  --settings LIST  further settings of that binary: name=value, separated by commas
  --budget D       time for the whole run (118m); what the rows do not need goes to longer warm-ups
  --warmup-cap D   longest warm-up of one system for one row (150s; 20m for Kafka with three replicas at full speed)
  --rounds N       rounds of every row (8 in most)
  --duration D     measured time of one slice (1.5s in most rows)
  --long D         measured time of the row Steady (1m)
  --backlog N      bytes that the consumers of backlogs read (1500000000); below 800000000 it also shortens C-first-* and Compaction
  --partitions N   partitions of the rows Start (10000) and Failover-large (100000)
  --disk-rate MB   write limit of each disk in the row Disks (50)
  --volume-mb N    MB/s of the model volume of the rows V-*, which need root and FUSE (125)
  --volume-iops N  its requests a second (3000)
  --volume-latency D   the latency of each request (500us)
  --volume-far-latency D   the same in the rows V-far-* (10ms)
  --volume-gb N    its size, which is taken from the memory (6); each node of a cluster has a volume of half that size
  --slices N       measurements of producers with tiered storage (20)
  --brief          five rounds, after warm-ups of a fixed length
  --quick          only show that everything runs: one short round, hardly any warm-up
  --out DIR        where the result file goes
  --dir DIR        directory on the disk to measure ($TMPDIR, or /tmp); an eighth of the disk and 20 GB should be free
  --ram-dir DIR    directory on a RAM disk (/dev/shm)
  --port N         the brokers listen on consecutive ports from N on (default: on free ones)

`go run ./perf/suite page FILE` puts a result file into the repository, and generates the figures of BENCHMARKS.md and
README.md and the picture perf/plots/kafka.svg from it. It refuses a file in which a row of record is missing or has failed.
TEXT
}
first=()
case ${1:-} in
'' | -h | --help) usage; [ -n "${1:-}" ]; exit ;;
--cluster) first=(--cluster); shift ;;
esac
case ${1:-} in
'') usage >&2; exit 2 ;;
-*) ;;
*)
  kafka=$(cd "$1" && pwd)
  shift
  ls "$kafka"/libs/kafka-clients-*.jar >/dev/null 2>&1 || { echo "compare.sh: no Kafka in $kafka/libs" >&2; exit 2; }
  command -v java >/dev/null || { echo "compare.sh: java is not installed" >&2; exit 2; }
  first+=(--kafka "$kafka")
  ;;
esac
PERF_COMMAND=compare exec "$(dirname "$0")/run.sh" "${first[@]}" "$@"
