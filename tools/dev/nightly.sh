#!/usr/bin/env bash
# Spends a time on a part of make nightly: nightly.sh fuzz|seeds DURATION. The fuzz tests share a quarter of it. Rounds of new seeds begin
# until half of it has passed, and all run to their end. The rest is for the grids and the compiler.
set -euo pipefail
cd "$(dirname "$0")/../.."
[[ ${2:-} =~ ^(([0-9]+)h)?(([0-9]+)m)?(([0-9]+)s)?$ && -n ${2:-} ]] || { echo "DURATION must look like 1h, 90m or 1h30m, not '${2:-}'" >&2; exit 2; }
seconds=$((10#${BASH_REMATCH[2]:-0} * 3600 + 10#${BASH_REMATCH[4]:-0} * 60 + 10#${BASH_REMATCH[6]:-0}))
make=("${MAKE:-make}" --no-print-directory)

if [ "$1" = fuzz ]; then
  tests=$(grep -rh --include='*_test.go' '^func Fuzz' . | grep -c '')
  exec "${make[@]}" fuzz TIME=$((seconds / 4 / tests + 1))s
fi
until "${make[@]}" sim SEEDS=200 TIMES=1 || exit 1; [ $SECONDS -ge $((seconds / 2)) ]; do :; done
