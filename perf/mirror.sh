#!/usr/bin/env bash
# How fast a mirror copies from Apache Kafka, and what forwarding and a switch cost the producers.
set -euo pipefail
usage() {
  cat <<'TEXT'
perf/mirror.sh KAFKA_HOME [--rounds N] [--seconds S] [--warmup S] [--rows LIST] [--dir DIR] [--binary FILE]

Starts one Kafka broker and one Millrace broker, with their data below DIR (default: /var/tmp), and prints each round of the rows:

  forward   the p99 of 500 forwarded records a second, beside acks=all at Kafka, which does not flush, and at Millrace
  catch-up  a mirror copies batches of 1,000 KiB, beside producers that write them to Millrace and a consumer that discards them
  maker     a mirror copies lz4 batches of JSON, beside MirrorMaker 2 after a warm-up (default: 60 seconds)
  switch    how long producers wait in the switch of 1,000 partitions

Each row has N rounds (default 3), and each load lasts S seconds (default 3). KAFKA_HOME has Kafka's jars in libs/, with those of
connect-mirror. The brokers use four ports from $PORT on (default 22400). The script needs curl.
TEXT
}
rounds=3 seconds=3 warmup=60 rows=forward,catch-up,maker,switch dir=/var/tmp binary=$(dirname "$0")/../bin/millrace home=''
while [ $# -gt 0 ]; do
  case $1 in
  -h | --help) usage; exit 0 ;;
  --rounds | --seconds | --warmup | --rows | --dir | --binary) printf -v "${1#--}" %s "$2"; shift 2 ;;
  -*) usage >&2; exit 2 ;;
  *) home=$1; shift ;;
  esac
done
[ -d "$home/libs" ] || { usage >&2; exit 2; }
[ -x "$binary" ] || { echo "$binary is not a program: run make build" >&2; exit 2; }

port=${PORT:-22400}
kafka=127.0.0.1:$port here=127.0.0.1:$((port + 1)) controller=127.0.0.1:$((port + 2)) admin=127.0.0.1:$((port + 3))
work=$(mktemp -d "$dir/millrace-mirror.XXXXXX")
java=(java -Xms1G -Xmx1G -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -cp "$home/libs/*")
cleanup() {
  set +e
  for pid in $(jobs -p); do kill -9 "$pid"; done
  wait
  rm -rf "$work"
} 2>/dev/null
trap cleanup EXIT
trap 'exit 130' INT TERM

# await repeats a command until it succeeds, for two minutes at most.
await() {
  local end=$((SECONDS + 120))
  until "$@" >"$work/awaited" 2>&1; do
    ((SECONDS < end)) || { echo "waited in vain for: $*"; tail -n 20 "$work/awaited" "$work"/*.log; exit 1; } >&2
    sleep 0.1
  done
}
mirror() { "$binary" mirror "$1" old "${@:2}" -b "$here"; }
bench() { "$binary" bench --duration "$seconds" --warmup 0 --progress 0 --json "$work/result" "$@" >/dev/null; }
field() { awk -F'[:,]' -v name="\"$1\"" '$1 ~ name {print $2 + 0; exit}' "$work/result"; }
ticks() { awk '{print $14 + $15}' "/proc/$1/stat"; }
# count prints the number of committed records of a topic here, and has succeeds if it has reached a number.
count() { curl -sf "$admin/metrics/partitions" | awk -v topic="topic=\"$1\"" '/^millrace_partition_high_watermark/ && index($0, topic) {sum += $NF} END {printf "%.0f\n", sum}'; }
has() { (($(count "$1") >= $2)); }
drop() { for address in "${@:2}"; do "$binary" topic delete "$1" -b "$address" >/dev/null; done; }

# begin and finish measure the time, and the CPU time of processes. finish sets rate (MB/s) and cost (CPU seconds for each GB) for
# records of 1 KiB.
cpu() { for pid in "${measured[@]}"; do ticks "$pid"; done | awk '{sum += $1} END {print sum}'; }
begin() { measured=("$@") used=$(cpu) began=$EPOCHREALTIME; }
finish() {
  read -r rate cost < <(awk -v mb="$(($1 * 1024 / 1000000))" -v a="$began" -v b="$EPOCHREALTIME" -v ticks=$(($(cpu) - used)) -v hz="$(getconf CLK_TCK)" \
    'BEGIN {printf "%.0f %.2f\n", mb / (b - a), ticks / hz / mb * 1000}')
}
ratio() { awk -v a="$1" -v b="$2" 'BEGIN {printf "%.2f", a / b}'; }

# sample is has, and notes the progress of a copy that has begun and not ended.
sample() {
  local n
  n=$(count "$1")
  ((n == 0 || n >= $2)) || echo "$EPOCHREALTIME $n" >>"$work/samples"
  ((n >= $2))
}

# copy measures a mirror of a topic with a number of records, from the start command on. It also sets steady, the rate between the first
# and the last sample, and source_cost, Kafka's CPU seconds for each GB.
copy() {
  sync
  : >"$work/samples"
  local served
  served=$(ticks "$source")
  begin "$broker"
  mirror start --from "$kafka" --topics "$1" >/dev/null
  await sample "$1" "$2"
  finish "$2"
  source_cost=$(ratio $((($(ticks "$source") - served) * 1000000000 / $(getconf CLK_TCK))) $(($2 * 1024)))
  steady=$(awk 'NR == 1 {t = $1; n = $2} END {printf "%.0f", (NR > 1 ? ($2 - n) * 1024 / 1e6 / ($1 - t) : 0)}' "$work/samples")
  mirror stop >/dev/null
  drop "$1" "$here"
}

large=(--raw --partitions 4 --concurrency 4 --inflight 5 --batch 1000KiB --message-size 1024)
# row_catch-up fills the source once, so that no round pays for the writeback of Kafka's files.
row_catch-up() {
  local records plain_rate plain_cost
  bench -b "$kafka" -t large "${large[@]}"
  records=$(field acknowledged)
  copy large "$records" # warms up Kafka, and fills the WAL once
  for ((round = 1; round <= rounds; round++)); do
    sync
    begin "$broker"
    bench -b "$here" -t plain "${large[@]}"
    finish "$(field acknowledged)"
    plain_rate=$(field mb_per_second) plain_cost=$cost
    drop plain "$here"
    bench -b "$kafka" -t large --mode consume --raw
    copy large "$records"
    echo "catch-up  $rate MB/s, $cost CPU s/GB; produce ${plain_rate%.*} MB/s, $plain_cost CPU s/GB: rate x$(ratio "$rate" "$plain_rate") (goal 0.8), CPU x$(ratio "$cost" "$plain_cost") (goal 1.3)"
    echo "          without the start-up $steady MB/s: x$(ratio "$steady" "$plain_rate"); Kafka used $source_cost CPU s/GB, and gives one consumer $(printf %.0f "$(field mb_per_second)") MB/s"
  done
  drop large "$kafka"
}

lz4=(--stream --partitions 4 --concurrency 8192 --batch 256KiB --linger 20 --message-size 1024 --json-values --compression lz4)
# maker_round measures MirrorMaker on a backlog, which is written while it is paused. The CPU time includes the broker's here.
maker_round() {
  kill -STOP "$maker"
  bench -b "$kafka" -t made "${lz4[@]}"
  local records
  records=$(field acknowledged) made=$((made + records))
  begin "$maker" "$broker"
  kill -CONT "$maker"
  await has old.made "$made"
  finish "$records"
}
row_maker() {
  "$binary" topic create made -p 4 -b "$kafka" >/dev/null
  await "$binary" produce made first -b "$kafka"
  {
    printf '%s\n' "clusters=old,new" "old.bootstrap.servers=$kafka" "new.bootstrap.servers=$here" "old->new.enabled=true" "old->new.topics=made" tasks.max=4 \
      emit.heartbeats.enabled=false emit.checkpoints.enabled=false plugin.discovery=service_load new.session.timeout.ms=60000 replication.factor=1 \
      new.producer.compression.type=lz4 new.producer.batch.size=262144 new.producer.linger.ms=20 old.consumer.max.poll.records=5000
    printf '%s.replication.factor=1\n' offset-syncs.topic config.storage offset.storage status.storage
  } >"$work/maker.properties"
  "${java[@]}" org.apache.kafka.connect.mirror.MirrorMaker "$work/maker.properties" >"$work/maker.log" 2>&1 &
  maker=$! made=1
  await has old.made 1
  local warm=$((SECONDS + warmup))
  while ((SECONDS < warm)); do maker_round; done
  for ((round = 1; round <= rounds; round++)); do
    maker_round
    local maker_rate=$rate maker_cost=$cost
    kill -STOP "$maker"
    bench -b "$kafka" -t "lz4$round" "${lz4[@]}"
    copy "lz4$round" "$(field acknowledged)"
    drop "lz4$round" "$kafka"
    echo "maker     $rate MB/s, $cost CPU s/GB; MirrorMaker $maker_rate MB/s, $maker_cost CPU s/GB: rate x$(ratio "$rate" "$maker_rate") (goal 3), CPU x$(ratio "$cost" "$maker_cost") (goal 0.2)"
  done
  kill -9 "$maker"
  wait "$maker" 2>/dev/null || true
}

row_forward() {
  local load=(-t forwarded --rate 500 --idempotent --warmup 1) direct own
  bench -b "$kafka" -t forwarded --idempotent --concurrency 4 # lets the JVM compile the path of small requests
  mirror start --from "$kafka" --topics forwarded --forward >/dev/null
  await has forwarded "$(field acknowledged)"
  for ((round = 1; round <= rounds; round++)); do
    bench -b "$kafka" "${load[@]}"
    direct=$(field p99_us)
    bench -b "$here" "${load[@]}" -t ordinary
    own=$(field p99_us)
    bench -b "$here" "${load[@]}"
    echo "forward   p99 $(field p99_us) us; at Kafka $direct us: x$(ratio "$(field p99_us)" "$direct") (goal 3); an ordinary topic here $own us"
  done
  mirror stop >/dev/null
}

row_switch() {
  for ((round = 1; round <= rounds; round++)); do
    "$binary" topic create "wide$round" -p 1000 -b "$kafka" >/dev/null
    await "$binary" consume "wide$round" --from-beginning --exit-at-end -b "$kafka" # until every partition has its leader
    seq 1000 | "$binary" produce "wide$round" -b "$kafka" --timeout 2m 2>"$work/fill.log" || { cat "$work/fill.log"; exit 1; }
    mirror start --from "$kafka" --topics "wide$round" --forward >/dev/null
    await has "wide$round" 1000
    "$binary" bench -b "$here" -t "wide$round" --rate 200 --keys 10000 --idempotent --duration 1h --progress 0 >"$work/load.log" 2>&1 &
    await has "wide$round" 1400
    await mirror promote --topics "wide$round" --json
    kill $!
    wait $! || true
    echo "switch    producers waited $(sed -n 's/.*"waited_ms": \([0-9]*\).*/\1/p' "$work/awaited") ms (goal 2000)"
  done
}

printf '%s\n' process.roles=broker,controller node.id=1 "controller.quorum.voters=1@$controller" "listeners=PLAINTEXT://$kafka,CONTROLLER://$controller" \
  controller.listener.names=CONTROLLER "log.dirs=$work/kafka" offsets.topic.replication.factor=1 log.segment.delete.delay.ms=500 >"$work/kafka.properties"
"${java[@]}" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qg -c "$work/kafka.properties" >"$work/kafka.log" 2>&1
"${java[@]}" kafka.Kafka "$work/kafka.properties" >>"$work/kafka.log" 2>&1 &
source=$!
"$binary" standalone --data-dir "$work/data" --kafka-port "${here#*:}" --admin-addr "$admin" >"$work/millrace.log" 2>&1 &
broker=$!
await curl -sf "$admin/readyz"
await "$binary" topic list -b "$kafka"
for row in ${rows//,/ }; do "row_$row"; done
