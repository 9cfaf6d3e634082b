#!/usr/bin/env bash
# Runs every fuzz test of some packages, also after a failure: fuzz.sh DIRECTORIES GO-TEST-COMMAND...
# DIRECTORIES has one on each line.
set -uo pipefail
mapfile -t dirs <<<"$1"
shift
output=$(mktemp) || exit
trap 'rm -f "$output"' EXIT

# On a busy machine, Go can report the end of -fuzztime as the test's error: the coordinator in internal/fuzz sees its deadline before
# the workers' context does. Such a run has no failing input.
ran_out() { grep -qx ' *context deadline exceeded' "$output" && ! grep -q 'Failing input' "$output"; }

failed=0
for dir in "${dirs[@]}"; do
  mapfile -t tests < <(grep -shoP '^func \KFuzz\w*' "$dir"/*_test.go)
  for test in "${tests[@]}"; do
    echo "== $dir $test"
    for attempt in first second; do
      "$@" -run '^$' -fuzz "^$test\$" "$dir" 2>&1 | tee "$output" && continue 2
      if [ $attempt = second ] || ! ran_out; then break; fi
      echo "The time was up, and no input has failed. The test runs again."
    done
    failed=1
  done
done
exit $failed
