#!/usr/bin/env bash
# Runs a command with its temporary directories in memory: in-memory.sh COMMAND...
# Every new broker fills its WAL files with zeros, which takes longer than many tests. This script is for steps that do not test the
# disk, or whose tests another step runs on it. Without a suitable /dev/shm, the command uses its usual directory.
set -uo pipefail
room=$((6 << 20)) # KiB

# suitable reports whether a directory has room, takes direct writes as a disk does (Linux 6.6), and runs programs.
suitable() {
  [ "$(df -k --output=avail "$1" | tail -n 1)" -ge $room ] &&
    dd if=/dev/zero of="$1/probe" bs=4096 count=1 oflag=direct status=none &&
    echo '#!/bin/sh' >"$1/probe" && chmod +x "$1/probe" && "$1/probe" && rm "$1/probe"
}

dir=$(mktemp -d /dev/shm/millrace-XXXX 2>/dev/null) || exec "$@"
if ! suitable "$dir" 2>/dev/null; then
  rm -rf "$dir"
  exec "$@"
fi
chmod 1777 "$dir" # as /tmp, because some tests change their user
trap 'rm -rf "$dir"' EXIT
TMPDIR=$dir "$@" && exit
status=$?
# A failed test may have named files that it has kept.
if [ -n "$(ls -A "$dir")" ]; then
  trap - EXIT
  echo "The temporary files stay in $dir, and take memory until you delete them." >&2
fi
exit $status
