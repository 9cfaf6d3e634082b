#!/usr/bin/env bash
# Prints the lines of some logs that say SKIPPED and match no pattern of a list, and fails if there are any: unexpected-skips.sh LIST LOG...
set -uo pipefail
list=$1
shift
unexpected=$(grep -ho 'SKIPPED.*' "$@" | sort -u | grep -vEf <(grep -vE '^(#|$)' "$list"))
[ -n "$unexpected" ] || exit 0
printf 'FAILED: these tests did not run, and %s does not allow that:\n%s\n' "$list" "$unexpected"
exit 1
