#!/bin/sh
# The data stays, also with purge: /var/lib/millrace is the operator's to delete.
set -e
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
fi
# Certificates are the operator's, too: only the empty directory goes.
case "$1" in
remove | purge | 0) rmdir /etc/millrace/certs 2>/dev/null || true ;;
esac
# The notes of --guard-dir would stop a new installation whose operator has deleted the data.
if [ "$1" = purge ]; then
  rm -f /var/lib/millrace-guard/served-*
  rmdir /var/lib/millrace-guard /var/cache/millrace 2>/dev/null || true
fi
if [ "$1" = purge ] && [ -d /var/lib/millrace ]; then
  echo "Records and metadata stay in /var/lib/millrace."
fi
