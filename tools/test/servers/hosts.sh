#!/usr/bin/env bash
# Three bare Debian servers on this machine, on which docs/servers.md can be followed word for word.
#
#   hosts.sh up [FILE...]         boots kafka1.example.com to kafka3.example.com, and copies the files to /root of the first
#   hosts.sh run N [COMMAND...]   runs a command, or a shell, as root in /root of server N
#   hosts.sh down                 ends the servers, and deletes their disks
#
# Each server has its own ext4 image and namespaces, and runs systemd and sshd. Root on the first one may ssh to all. Their network has no
# route out, so apt finds only Prometheus, in a repository on their disks. HOSTS_DIR holds the state (/var/tmp/millrace-hosts).
# It needs root, loop devices, cgroup v2 and mmdebstrap, and exits with 77 without them. The image is cached.
set -euo pipefail
self=$(realpath "$0") state=${HOSTS_DIR:-/var/tmp/millrace-hosts}
image=${XDG_CACHE_HOME:-$HOME/.cache}/millrace-dist/debian-server.img

unavailable() { echo "the servers need $*" >&2; exit 77; }

# furnish TREE completes the system that mmdebstrap has made.
furnish() {
  local tree=$1 deb
  chroot "$tree" apt-get install -qq --download-only --no-install-recommends prometheus
  mkdir -p "$tree/srv/apt"
  mv "$tree"/var/cache/apt/archives/*.deb "$tree/srv/apt"
  for deb in "$tree"/srv/apt/*.deb; do
    dpkg-deb --field "$deb"
    printf 'Filename: %s\nSize: %s\nSHA256: %s\n\n' "${deb##*/}" "$(stat -c %s "$deb")" "$(sha256sum <"$deb" | cut -c1-64)"
  done >"$tree/srv/apt/Packages"
  echo 'deb [trusted=yes] file:/srv/apt ./' >"$tree/etc/apt/sources.list"
  printf '127.0.0.1 localhost\n' >"$tree/etc/hosts"
  for n in 1 2 3; do echo "192.0.2.$n kafka$n.example.com kafka$n"; done >>"$tree/etc/hosts"
  : >"$tree/etc/resolv.conf"
  rm -rf "$tree"/etc/systemd/system/{timers,getty}.target.wants
}

build_image() {
  local work mirror
  command -v mmdebstrap >/dev/null || unavailable "Debian's package mmdebstrap"
  # shellcheck disable=SC2016
  mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -m1 '/debian/$') || unavailable "a Debian mirror in apt's sources"
  mkdir -p "${image%/*}"
  work=$(mktemp -d "$image.XXXXXX")
  # The tree is a tar file first, so that none of mmdebstrap's mounts is ever below the directory that is removed.
  TMPDIR=$work mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io --include=systemd-sysv,dbus,openssh-server,procps,curl,iproute2,openssl \
    --customize-hook="'$self' furnish \"\$1\"" bookworm "$work/root.tar" "deb $mirror bookworm main" || unavailable "the packages of $mirror"
  mkdir "$work/tree"
  tar -xf "$work/root.tar" --numeric-owner -C "$work/tree"
  truncate -s 12G "$work/root.img"
  mkfs.ext4 -q -E lazy_journal_init=1 -d "$work/tree" "$work/root.img"
  mv "$work/root.img" "$image"
  rm -r "$work"
}

# boot N runs in the new namespaces, and becomes the server's systemd. The kernel's settings are read-only there.
boot() {
  local root=$state/root device
  mount -o loop,noinit_itable "$state/$1.img" "$root"
  echo "kafka$1" >"$root/etc/hostname"
  mount -t tmpfs -o mode=755 tmpfs "$root/dev"
  for device in null zero full random urandom tty; do cp -a "/dev/$device" "$root/dev/"; done
  mkdir "$root/dev/pts"
  mount -t devpts -o newinstance,ptmxmode=666,mode=620,gid=5 devpts "$root/dev/pts"
  ln -s pts/ptmx "$root/dev/ptmx"
  mount -t proc proc "$root/proc"
  mount --bind -o ro "$root/proc/sys" "$root/proc/sys"
  mount -t sysfs -o ro sysfs "$root/sys"
  mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
  cd "$root"
  pivot_root . mnt
  hash -r
  umount -l /mnt
  exec env -i container=millrace-hosts setpriv --bounding-set=-sys_module,-sys_time,-sys_rawio,-sys_boot,-syslog /lib/systemd/systemd
}

# init_of N prints the process id of a server's systemd.
init_of() { pgrep -P "$(cat "$state/$1.pid")"; }

run() {
  local init
  init=$(init_of "$1")
  shift
  # The command joins the server's control groups, in which it would otherwise see no group of its own.
  echo $BASHPID >"/proc/$init/root/sys/fs/cgroup/init.scope/cgroup.procs"
  exec nsenter --target "$init" --all --wd="/proc/$init/root/root" env -i HOME=/root TERM="${TERM:-dumb}" PATH=/usr/sbin:/usr/bin:/sbin:/bin "${@:-bash}"
}

# network N COMMAND... runs ip in the network of a server.
network() { nsenter --target "$(init_of "$1")" --net ip "${@:2}"; }

up() {
  local groups n file
  [ "$(id -u)" = 0 ] || unavailable root
  losetup --find >/dev/null 2>&1 || unavailable "loop devices"
  groups=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET) || unavailable "cgroup v2"
  [ -e "$image" ] || build_image
  mkdir "$state" "$state/root"
  groups=$groups$(sed -n 's/^0:://p' /proc/self/cgroup)/millrace-hosts-$$
  echo "$groups" >"$state/groups"
  for n in 1 2 3; do
    cp --sparse=always "$image" "$state/$n.img"
    mkdir -p "$groups/$n"
    (echo $BASHPID >"$groups/$n/cgroup.procs" && exec unshare --net --mount --pid --uts --ipc --cgroup --kill-child "$self" boot $n) </dev/null >"$state/$n.log" 2>&1 &
    echo $! >"$state/$n.pid"
  done
  for n in 1 2 3; do
    until [ -S "/proc/$(init_of $n)/root/run/dbus/system_bus_socket" ] && [ "$(cat "/proc/$(init_of $n)/comm")" = systemd ]; do
      kill -0 "$(cat "$state/$n.pid")" || { cat "$state/$n.log" >&2; exit 1; }
      sleep 0.1
    done
    (run $n systemctl start ssh)
  done
  network 1 link add eth0 type bridge
  for n in 2 3; do
    network 1 link add "to$n" master eth0 up type veth peer name eth0 netns "$(init_of $n)"
  done
  (run 1 sh -c 'ssh-keygen -q -t ed25519 -N "" -f .ssh/id_ed25519')
  for n in 1 2 3; do
    network $n address add "192.0.2.$n/24" dev eth0
    network $n link set eth0 up
    (run 1 cat .ssh/id_ed25519.pub) | (run $n sh -c 'cat >.ssh/authorized_keys')
  done
  (run 1 sh -c 'sed "s/^/*.example.com /" /etc/ssh/ssh_host_ed25519_key.pub >.ssh/known_hosts')
  for file; do (run 1 tee "${file##*/}") <"$file" >/dev/null; done
}

down() {
  local n init groups
  [ -e "$state/groups" ] || return 0
  groups=$(cat "$state/groups")
  for n in 1 2 3; do
    # The group proves that the process id is still that of the server.
    if init=$(init_of $n) && grep -q "/${groups##*/}/$n" "/proc/$init/cgroup"; then kill -KILL "$init"; fi
  done
  while grep -qs 'populated 1' "$groups/cgroup.events"; do sleep 0.1; done
  [ ! -d "$groups" ] || find "$groups" -depth -type d -delete
  rm -r "$state"
}

case ${1:-} in
up | run | down | boot | furnish) "$@" ;;
*) sed -n '2,10s/^# \?//p' "$self" >&2 && exit 2 ;;
esac
