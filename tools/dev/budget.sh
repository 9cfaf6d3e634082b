#!/usr/bin/env bash
# Prints how the time of a step compares with its budget in budgets.txt, or nothing if it has none: budget.sh STEP SECONDS.
awk -v step="$1" -v took="$2" '$1 == step {
  split($2, time, ":")
  printf " (%s %s)", (took > 60 * time[1] + time[2] ? "OVER its budget of" : "budget"), $2
}' "$(dirname "$0")/budgets.txt"
