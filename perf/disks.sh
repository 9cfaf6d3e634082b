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

work=$(mktemp -d "$dir/millrace-disks.XXXXXX")
devices=() broker='' group=''
stop() {
  [ -n "$broker" ] || return 0
  kill -9 "$broker" 2>/dev/null || true
  wait "$broker" 2>/dev/null || true
  broker=
}
cleanup() {
  set +e
  stop
  for i in "${!devices[@]}"; do
    umount "$work/disk$i"
    losetup --detach "${devices[i]}"
  done
  [ -z "$group" ] || rmdir "$group"
  rm -rf --one-file-system "$work"
}
trap cleanup EXIT
trap 'exit 130' INT TERM

if [ -d /sys/fs/cgroup/blkio ]; then
  group=$(mktemp -d /sys/fs/cgroup/blkio/millrace-disks.XXXXXX)
  throttle() { echo "$1 ${rate}000000" >"$group/blkio.throttle.write_bps_device"; }
else
  group=$(mktemp -d /sys/fs/cgroup/millrace-disks.XXXXXX)
  throttle() { echo "$1 wbps=${rate}000000" >"$group/io.max"; }
fi

for i in 0 1 2 3; do
  mkdir "$work/disk$i"
  truncate --size 32G "$work/image$i" # sparse
  mkfs.ext4 -q -F -T largefile -J size=64 -E lazy_journal_init=1,nodiscard "$work/image$i"
  devices+=("$(losetup --find --show --direct-io=on "$work/image$i")")
  mount -o noinit_itable "${devices[i]}" "$work/disk$i"
  throttle "$(cat "/sys/block/${devices[i]#/dev/}/dev")"
done

# written prints the bytes that all devices have received.
written() {
  for device in "${devices[@]}"; do cat "/sys/block/${device#/dev/}/stat"; done | awk '{sum += $7 * 512} END {printf "%.0f", sum}'
}

# measure runs a new broker on some of the disks, and prints a row.
measure() {
  local flags=() address before began
  for ((i = 0; i < $1; i++)); do flags+=(--data-dir "$work/disk$i/data"); done
  : >"$work/log"
  (
    echo "$BASHPID" >"$group/cgroup.procs"
    # A new WAL file is filled with zeros first. A small WAL is complete before the warm-up ends.
    exec "$binary" standalone "${flags[@]}" --shards "$1" --wal-bytes "$((128 * $1))MiB" --kafka-port "${KAFKA_PORT:-0}" --admin-addr off
  ) >>"$work/log" 2>&1 &
  broker=$!
  until address=$(grep -o -m1 'listeners=\[[^]]*' "$work/log"); do
    kill -0 "$broker" || { cat "$work/log"; exit 1; }
    sleep 0.05
  done
  address=${address#*[}
  "$binary" topic create bench --partitions 8 -b "$address" >/dev/null
  before=$(written) began=$EPOCHREALTIME
  "$binary" bench -b "$address" --raw --concurrency 64 --inflight 5 --batch 16KiB --message-size 1024 \
    --warmup 8 --duration "$duration" --progress 0 >"$work/result"
  accepted=$(sed -n 's/.*throughput.* \([0-9.]*\) MB\/s.*/\1/p' "$work/result")
  awk -v n="$1" -v mb="$accepted" -v one="${one:=$accepted}" -v bytes=$(($(written) - before)) -v began="$began" -v now="$EPOCHREALTIME" \
    'BEGIN {printf "%5d %14.1f %15.2f %23.1f\n", n, mb, mb / one, bytes / 1e6 / (now - began) / n}'
  stop
  rm -rf "$work"/disk?/data
}

echo "disks  accepted MB/s  times one disk  written MB/s per disk (limit $rate)"
for n in 1 2 4; do measure "$n"; done
