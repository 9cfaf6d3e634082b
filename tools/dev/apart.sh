#!/usr/bin/env bash
# Runs a go test command twice, so that simulations do not run beside real clusters: apart.sh 'SIMULATIONS' 'PACKAGES' COMMAND...
# The first run gets those of PACKAGES that are SIMULATIONS, and the second run the rest. Both lists have patterns of go list.
set -uo pipefail
read -ra simulations <<<"$1"
read -ra packages <<<"$2"
shift 2
[ ${#packages[@]} -gt 0 ] || { echo "apart.sh: no packages to test" >&2; exit 1; }
busy=$("${GO:-go}" list "${simulations[@]}") && all=$("${GO:-go}" list "${packages[@]}") || exit 1
# The slowest packages start first, so that none runs alone at the end.
slowest='/(engine|broker|broker/e2e|broker/mirror|broker/sim|tools/test/chaos|tools/millrace)$'
all=$(grep -E "$slowest" <<<"$all"; grep -vE "$slowest" <<<"$all")
mapfile -t first < <(grep -xF "$busy" <<<"$all")
mapfile -t second < <(grep -vxF "$busy" <<<"$all")
cores=$(getconf _NPROCESSORS_ONLN)
failed=0

report() { "${GO:-go}" run ./tools/test/testreport; }

[ ${#first[@]} = 0 ] || "$@" -json -p "$cores" "${first[@]}" | report || failed=1
# Many of these tests wait for timers, so one package more than there are cores runs at a time.
[ ${#second[@]} = 0 ] || "$@" -json -p $((cores + 1)) "${second[@]}" | report || failed=1
exit $failed
