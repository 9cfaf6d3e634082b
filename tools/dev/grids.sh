#!/usr/bin/env bash
# Runs the whole grid of modelled disks with one process for each core: grids.sh GO-TEST-COMMAND...
set -euo pipefail
cores=$(getconf _NPROCESSORS_ONLN)
seq 0 $((cores - 1)) | xargs -P "$cores" -I FIRST "$@" -run '^TestAnyDisk$' -disk-step "$cores" -disk-first FIRST
