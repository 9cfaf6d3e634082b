#!/bin/sh
# Before the files are unpacked, since some belong to the group millrace.
set -e
if ! getent group millrace >/dev/null; then
  groupadd --system millrace
fi
