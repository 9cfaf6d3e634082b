#!/usr/bin/env bash
# Installs the deb on this machine as a user does, works with it, upgrades it over the release before, and removes it:
# test.sh BINARY VERSION, from `make dist-test`. The machine is left as it was. There need not be a systemd: the broker is
# started as the installed unit says.
set -euo pipefail
cd "$(dirname "$0")/../.."
bin=$(realpath "$1") version=$2
port=${MILLRACE_TEST_PORT:-29092}
arch=$(go env GOARCH)

skip() { echo "SKIPPED: $*"; exit 0; }
fail() { echo "FAILED: $*"; [ ! -s "$work/log" ] || tail -n 20 "$work/log"; exit 1; }

[ "$(id -u)" = 0 ] || skip "the package is not tested: only root can install it"
for program in dpkg setpriv; do
  command -v "$program" >/dev/null || skip "the package is not tested: $program is not installed"
done
exec 9</var/lib/dpkg && flock 9 # one test at a time on a machine
for path in /usr/bin/millrace /etc/millrace /var/lib/millrace /var/lib/millrace-guard /var/cache/millrace; do
  [ ! -e "$path" ] || skip "the package is not tested: this machine has a Millrace, or what one left ($path)"
done
! getent passwd millrace >/dev/null || skip "the package is not tested: this machine has a user millrace"
(cd tools/dist && timeout 180 go list -deps . >/dev/null 2>&1) || skip "the package is not tested: the Go modules of tools/dist cannot be had"

work=$(mktemp -d) broker=
end() {
  stop
  dpkg --purge millrace >/dev/null 2>&1 || true
  ! getent passwd millrace >/dev/null || userdel millrace
  rm -rf "$work" /etc/millrace /var/lib/millrace /var/lib/millrace-guard /var/cache/millrace
}
trap end EXIT

# quietly COMMAND... prints only what a command says that fails.
quietly() { "$@" >"$work/out" 2>&1 || { cat "$work/out"; fail "$*"; }; }

# pack VERSION BINARY makes the packages in $work/VERSION.
pack() { (cd tools/dist && go run . -version "$1" -bin "$arch=$2" -root ../.. -out "$work/$1"); }

# setting UNIT NAME DEFAULT prints a setting of an installed unit, or systemd's default.
setting() { sed -n "s/^$2=//p" "/usr/lib/systemd/system/$1" | grep . || echo "$3"; }

# state_directory UNIT does what systemd does before every start of the unit, as instance 1 if it is a template.
state_directory() {
  install -d -o millrace -g millrace -m "$(setting "$1" StateDirectoryMode 0755)" "/var/lib/$(setting "$1" StateDirectory '' | sed s/%i/1/)"
}

# private DIRECTORY: another user can neither list it nor open a file in it by name.
private() {
  ! setpriv --reuid=65534 --regid=65534 --clear-groups test -r "$1" -o -x "$1" || fail "other users can read $1 (mode $(stat -c %a "$1"))"
}

# The settings may have passwords.
private_settings() {
  for file in /etc/millrace/environment /etc/millrace/server.properties "$@"; do
    [ "$(stat -c %U:%G:%a "$file")" = root:millrace:640 ] || fail "$file has $(stat -c %U:%G:%a "$file")"
  done
}

# The unit's command with its variables, its directory and its umask, as its user, on a port that is free of others.
start() {
  local unit=/usr/lib/systemd/system/millrace.service command variables
  state_directory millrace.service
  sed -n 's/^ExecStartPre=+//p' "$unit" | sh -e
  read -ra command < <(sed -n 's/^ExecStart=//p' "$unit")
  mapfile -t variables < <(sed -n 's/^Environment=//p' "$unit"; grep -v '^#' "$(sed -n 's/^EnvironmentFile=-//p' "$unit")")
  (cd / && umask "$(setting millrace.service UMask 0022)" && exec env -i "${variables[@]}" MILLRACE_KAFKA_PORT="$port" MILLRACE_ADMIN_ADDR=off \
    setpriv --reuid=millrace --regid=millrace --init-groups "${command[@]}") >"$work/log" 2>&1 9<&- &
  broker=$!
  until millrace topic list -b "127.0.0.1:$port" --timeout 1 >/dev/null 2>&1; do
    kill -0 "$broker" 2>/dev/null || fail "the broker did not start"
    sleep 0.1
  done
}

stop() {
  [ -n "$broker" ] || return 0
  kill "$broker" 2>/dev/null || true
  wait "$broker" || echo "the broker ended with $?"
  broker=
}

# holds RECORD...: what the topic must hold, in this order.
holds() {
  local got
  got=$(millrace consume orders -b "127.0.0.1:$port" --from-beginning --exit-at-end 2>/dev/null)
  [ "$got" = "$(printf '%s\n' "$@")" ] || fail "the topic holds: $got; want: $*"
}

install_deb() {
  quietly dpkg -i "$work/$1/millrace_$1_$arch.deb"
  [[ "$(millrace version)" == "millrace $1 "* ]] || fail "installed $1, but it is $(millrace version)"
}

pack "$version" "$bin"
first=$version
if old=$(tools/dev/previous-release.sh); then
  read -r _ first _ < <("$old" version)
  pack "$first" "$old"
else
  echo "SKIPPED: the upgrade from the previous release, which cannot be built"
fi

install_deb "$first"
private_settings
grep -Eq '^[A-Za-z]+ +kernel ' "$work/out" || fail "the installation says nothing about this machine"
start
quietly millrace topic create orders -b "127.0.0.1:$port"
quietly millrace produce orders -b "127.0.0.1:$port" 'first record' 'second record'
holds 'first record' 'second record'
private /var/lib/millrace
open=$(find /var/lib/millrace ! -type l -perm /o=rwx)
[ -z "$open" ] || fail "the broker made files for all users: $open"

if [ "$first" != "$version" ]; then
  chmod 755 /var/lib/millrace # as the unit of 0.2.0 left it
  # The files as the package of 0.9.0 left them.
  echo '# edited' | tee -a /etc/millrace/server.properties >/etc/millrace/node-1.env
  for file in /etc/millrace/{environment,server.properties,node-1.env}; do chgrp root "$file" && chmod 644 "$file"; done
  mv /var/lib/millrace-guard /var/cache/millrace
  install_deb "$version" # the broker goes on until it is restarted
  private /var/lib/millrace
  private_settings /etc/millrace/node-1.env
  rm /etc/millrace/node-1.env
  stop
  # The note of the release before still guards the directory.
  mv /var/lib/millrace "$work/disk"
  ! (start && stop) >/dev/null || fail "the broker has started without its data"
  grep -q 'mount its disk' "$work/log" || fail "the broker does not ask for its disk"
  rmdir /var/lib/millrace && mv "$work/disk" /var/lib/millrace
  start
  quietly millrace produce orders -b "127.0.0.1:$port" 'third record'
  holds 'first record' 'second record' 'third record'
fi
# The package has the licence of every module that its binary names. Some machines tell dpkg not to install documentation.
dpkg-deb --fsys-tarfile "$work/$version/millrace_${version}_$arch.deb" | tar -xO ./usr/share/doc/millrace/THIRD-PARTY-LICENSES >"$work/licenses"
for module in Go $(go version -m /usr/bin/millrace | awk '$1 == "dep" {print $2}'); do
  grep -q "^$module " "$work/licenses" || fail "the package has no licence of $module"
done
dpkg-query -W -f '${Conffiles}' millrace | grep -q '^ /etc/logrotate.d/millrace ' || fail "the rules for logrotate are no conffile"
! command -v logrotate >/dev/null || quietly logrotate --debug /etc/logrotate.d/millrace
# The installed file gives bash the completion, which asks the broker.
bash -c '. /usr/share/bash-completion/completions/millrace && complete -p millrace' >/dev/null || fail "bash has no completion"
[ "$(millrace __complete consume -b "127.0.0.1:$port" or 2>/dev/null | sed -n 1p)" = orders ] || fail "the topic is not completed"
stop

# After make install, systemd makes the parent of a node's directory, with mode 755.
chmod 755 /var/lib/millrace
state_directory millrace@.service
private /var/lib/millrace/node-1
[ "$(setting millrace@.service UMask 0022)" = "$(setting millrace.service UMask 0022)" ] || fail "the two units differ in UMask"

data() { (cd /var/lib/millrace && find . -type f -exec sha256sum {} + | sort); }
before=$(data)
quietly dpkg --remove millrace
quietly dpkg --purge millrace
for path in /usr/bin/millrace /usr/lib/systemd/system/millrace.service /etc/millrace /var/lib/millrace-guard /etc/logrotate.d/millrace /usr/share/bash-completion/completions/millrace; do
  [ ! -e "$path" ] || fail "the package left $path"
done
[ -n "$before" ] || fail "there was no data"
[ "$before" = "$(data)" ] || fail "the removal changed the data"
echo "ok: installed $first, worked with it, had $version at the end, removed it; the data stayed"
