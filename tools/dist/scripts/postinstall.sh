#!/bin/sh
# After installation and after an upgrade, of deb and rpm alike.
set -e
data=/var/lib/millrace
if ! getent passwd millrace >/dev/null; then
  useradd --system --gid millrace --home-dir "$data" --no-create-home --shell /usr/sbin/nologin millrace
fi
# A disk that was mounted there beforehand belongs to root.
if [ ! -d "$data" ] || [ "$(stat -L -c %u:%g "$data")" = 0:0 ]; then
  install -d -o millrace -g millrace -m 750 "$data"
fi
# The unit of versions up to 0.2.0 opened the directory to all users. A service that is stopped now would leave it so.
chmod o-rwx "$data"
# What root puts there with millrace cert create becomes the broker's.
if [ ! -d /etc/millrace/certs ]; then
  install -d -o millrace -g millrace -m 750 /etc/millrace/certs
fi
# These files may have passwords and keys. An upgrade keeps the mode of an edited one, which was 644 up to version 0.9.0.
# A link may lead to the file of another program.
for file in /etc/millrace/environment* /etc/millrace/server.properties* /etc/millrace/node-*.env; do
  if [ -n "$(find "$file" -maxdepth 0 -type f -perm -o=r 2>/dev/null)" ]; then
    chmod g=r,o= "$file"
    chgrp millrace "$file"
  fi
done
# The units of 0.9.0 kept the notes of --guard-dir in a cache directory.
for note in /var/cache/millrace/served-*; do
  if [ -f "$note" ]; then
    install -d -o millrace -g millrace -m 750 /var/lib/millrace-guard
    mv "$note" /var/lib/millrace-guard/
  fi
done
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  # An upgrade restarts the services that run. A new installation starts nothing: configure it first.
  systemctl try-restart 'millrace.service' 'millrace@*.service' || true
fi
# deb: "configure OLD-VERSION" is an upgrade; rpm: 2 or more are installed then.
if [ "$1" = configure ] && [ -z "$2" ] || [ "$1" = 1 ]; then
  echo "What this machine gives a broker (millrace doctor):"
  /usr/bin/millrace doctor --data-dir "$data" || true
  echo "Configuration: /etc/millrace/server.properties. Start: systemctl enable --now millrace"
  echo "For a cluster, follow /usr/share/doc/millrace/docs/servers.md instead."
fi
