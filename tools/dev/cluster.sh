#!/usr/bin/env bash
# Three nodes of a cluster on this machine: cluster.sh BINARY [DIR] [FIRST-PORT] [--] [flags for every node...]
# DIR holds data and logs (default ./data/cluster; "temp": a directory that is removed at the end). Kafka clients are on
# FIRST-PORT (9092) and the two after it, the cluster ports 100 above, the admin addresses 552 above: 9644 to 9646.
# Everything listens on the loopback address. Ctrl-C ends the nodes, in order; started again they go on with their data.
# SIGUSR1 starts the nodes again that have ended.
set -euo pipefail
set -m # every node in a process group of its own: Ctrl-C reaches this script alone, which ends them once

bin=$1; shift
dir=./data/cluster port=9092
if [[ $# -gt 0 && $1 != -* ]]; then dir=$1; shift; fi
if [[ $# -gt 0 && $1 != -* ]]; then port=$1; shift; fi
if [[ ${1-} == -- ]]; then shift; fi
temp=

declare -A pids
kafka() { echo $((port + $1 - 1)); }
raft() { echo $((port + 99 + $1)); }
admin() { echo $((port + 551 + $1)); }

# Another process on a node's port would pass the check of readiness in its place. The kernel's tables have addresses and ports in
# hexadecimal, and the state 0A for a listener. The pattern has 127.0.0.1 in both byte orders, and the wildcards.
read -ra tables <<<"${SOCKET_TABLES:-/proc/net/tcp /proc/net/tcp6}"
for p in $(for n in 1 2 3; do kafka "$n"; raft "$n"; admin "$n"; done); do
  if grep -Eqs "^ *[0-9]+: (0100007F|7F000001|0+):$(printf %04X "$p") [0-9A-F:]+ 0A " "${tables[@]}"; then
    echo "port $p is in use, perhaps by make run: stop that process, or choose other ports with make cluster ARGS='$dir $((port + 10000))'" >&2
    exit 1
  fi
done

if [[ $dir == temp ]]; then temp=$(mktemp -d) dir=$temp; fi
mkdir -p "$dir"

start() { # N and the flags that every node has
  local n=$1 peers="" p; shift
  for p in 1 2 3; do
    if [[ $p != "$n" ]]; then peers+="${peers:+,}$p@localhost:$(raft "$p")"; fi
  done
  # --bootstrap matters to an empty directory alone.
  local command=("$bin" --node-id "$n" --kafka-port "$(kafka "$n")" --advertised-addr localhost
    --admin-addr "127.0.0.1:$(admin "$n")" --data-dir "$dir/node-$n"
    raft-cluster --raft-addr "127.0.0.1:$(raft "$n")" --peers "$peers" --bootstrap --admin-records "$@")
  "${command[@]}" </dev/null >>"$dir/node-$n.log" 2>&1 &
  pids[$n]=$!
}

finish() {
  local pid
  for pid in "${pids[@]}"; do kill "$pid" 2>/dev/null || true; done
  trap - EXIT INT
  echo "ending the nodes"
  for pid in "${pids[@]}"; do wait "$pid" 2>/dev/null || true; done
  if [[ -n $temp ]]; then rm -rf "$temp"; fi
}
trap finish EXIT
# make passes on a signal that this script may have got itself. The second one must not keep finish from ending the nodes.
# Ctrl-C is the usual end, which make must not report as an error.
trap 'trap "" INT TERM HUP; exit 0' INT
trap 'trap "" INT TERM HUP; exit 130' TERM HUP
restart=
trap 'restart=1' USR1

ready() { # whether /readyz at this port says so
  local line
  exec 3<>"/dev/tcp/127.0.0.1/$1" || return
  printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3
  read -r line <&3 && [[ $line == *" 200 "* ]]
}

for n in 1 2 3; do start "$n" "$@"; done
for n in 1 2 3; do
  until (ready "$(admin "$n")") 2>/dev/null; do
    if ! kill -0 "${pids[$n]}" 2>/dev/null; then
      echo "node $n did not start:"; tail -n 5 "$dir/node-$n.log"; exit 1
    fi
    sleep 0.1
  done
  echo "node $n is ready: Kafka on localhost:$(kafka "$n"), admin on 127.0.0.1:$(admin "$n"), pid ${pids[$n]}, log $dir/node-$n.log"
done

b=""; [[ $port == 9092 ]] || b=" -b localhost:$port"
a=""; [[ $port == 9092 ]] || a=" --admin-addr 127.0.0.1:$(admin 1)"
cat <<EOF

In another terminal:
  $bin topic create orders --partitions 6 --replication-factor 3$b
  $bin produce orders 'first record' 'second record'$b
  $bin consume orders --from-beginning --exit-at-end$b
  $bin topic describe orders$b
  $bin bench --topic load --partitions 6 --replication-factor 3 --duration 30 --verify$b
  kill -9 ${pids[2]}              # node 2: nothing that was acknowledged is lost
  $bin cluster status$a

Ctrl-C here ends the nodes.
EOF

# Nodes may die: that is what they are there for.
while [[ ${#pids[@]} -gt 0 ]]; do
  wait -n "${pids[@]}" 2>/dev/null || true
  for n in "${!pids[@]}"; do
    if ! kill -0 "${pids[$n]}" 2>/dev/null; then
      unset "pids[$n]"
      echo "node $n has ended (log: $dir/node-$n.log); to start it again: kill -USR1 $$"
    fi
  done
  if [[ -n $restart ]]; then
    restart=
    for n in 1 2 3; do
      if [[ -z ${pids[$n]-} ]]; then start "$n" "$@"; echo "node $n is starting again, pid ${pids[$n]}"; fi
    done
  fi
done
