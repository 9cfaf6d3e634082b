#!/usr/bin/env bash
# sandbox.sh COMMAND... runs a command as root in network, mount, pid, ipc, uts and cgroup namespaces of its own, with no route
# out. When the command ends, its processes, mounts, loop devices, cgroups and files are gone. It needs cgroup v1.
set -euo pipefail
controllers=$(awk -F: '$1 != 0 {print $2}' /proc/self/cgroup)

if [ "$1" != --inside ]; then
  STATE=$(mktemp -d -t kubetest.XXXXXX) groups=() child=
  # shellcheck disable=SC2317 # the trap calls it
  end() {
    [ -z "$child" ] || { kill -KILL "$child" && wait "$child"; } 2>/dev/null || true
    for group in "${groups[@]}"; do # a cgroup is busy until its last process has ended
      for _ in $(seq 300); do
        if find "$group" -depth -type d -delete 2>/dev/null; then continue 2; fi
        sleep 0.2
      done
      echo "cannot remove $group" >&2
    done
    rm -rf --one-file-system "$STATE"
  }
  trap end EXIT
  trap 'exit 130' INT TERM HUP
  for c in $controllers; do # below the caller's own cgroups, so that their limits still hold
    group=/sys/fs/cgroup/${c#name=}$(awk -F: -v c="$c" '$2 == c {print $3}' /proc/self/cgroup)/${STATE##*/}
    mkdir "$group"
    groups+=("$group")
    [ "$c" != cpuset ] || for f in cpus mems; do cat "$group/../cpuset.$f" >"$group/cpuset.$f"; done
    # A nice value counts only within a cgroup, so the cgroup gets the corresponding weight.
    [ ! -e "$group/cpu.shares" ] || awk -v n="$(nice)" 'BEGIN {print int(1024 / 1.25 ^ n)}' >"$group/cpu.shares"
  done
  (
    for group in "${groups[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
    renice 0 -p $BASHPID >/dev/null # or the clients would starve the pods, whose cgroups have a fixed weight
    exec env -i HOME="$STATE" KUBECONFIG="$STATE/kubeconfig" PATH="$STATE/bin:/usr/sbin:/usr/bin:/sbin:/bin" STATE="$STATE" \
      TOOLS="$TOOLS" DIST="$DIST" VERSION="$VERSION" RESULTS="$RESULTS" JOBS="$JOBS" PREVIOUS="$PREVIOUS" \
      unshare --net --mount --pid --ipc --uts --cgroup --fork --kill-child --mount-proc --propagation private "$0" --inside "$@"
  ) &
  child=$!
  wait "$child" && code=0 || code=$?
  child=
  exit "$code"
fi

[ $$ = 1 ] || { echo "--inside is for the first process of the namespaces" >&2; exit 2; }
shift
hostname node
ip link set lo up
umount -l /sys
mount -t sysfs sysfs /sys
mount -o remount,bind,ro /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
for c in $controllers; do
  mkdir "/sys/fs/cgroup/${c#name=}"
  mount -t cgroup -o "${c/#name=/none,name=}" cgroup "/sys/fs/cgroup/${c#name=}"
done

# Sockets and state are at the usual paths, but private.
mount -t tmpfs tmpfs /run
for d in /var/lib /var/log /var/cache /var/tmp /opt; do
  mkdir -p "$STATE/root$d"
  mount --bind "$STATE/root$d" $d
done
mount -t tmpfs tmpfs /dev/shm
mkdir -p /run/etc/{upper,work} "$STATE/bin"
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc/upper,workdir=/run/etc/work overlay /etc
rm -f /etc/resolv.conf /etc/hosts /etc/machine-id
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
echo '127.0.0.1 localhost node' >/etc/hosts
openssl rand -hex 16 >/etc/machine-id
ln -s "$TOOLS"/bin/{kube*,helm,etcd,coredns} "$STATE/bin"

# The machine's own sysctls are read-only here. Those that the kubelet wants to set are plain files.
for d in vm kernel fs; do mount --bind -o ro /proc/sys/$d /proc/sys/$d; done
for s in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=$(mktemp /run/sysctl.XXXXXX)
  echo "${s#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${s%=*}"
done
mount --make-rshared / # among the containers only: unshare has cut the tie to the machine
touch /run/kubetest-sandbox

"$@" &
wait $! # process 1 also collects the orphans
