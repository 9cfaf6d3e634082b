#!/bin/busybox sh
# shellcheck shell=dash
# The first process of every guest. It loads the drivers, and runs the agent: directly, or on the server as a service.
set -e
/bin/busybox --install -s /bin
mkdir -p /dev /proc /sys /tmp /root
mount -t devtmpfs dev /dev
mount -t proc proc /proc
mount -t sysfs sys /sys
for module in /modules/*; do
  insmod "$module" 2>/dev/null || echo "$module is not loaded" # some are for other processors
done

if ! ls /opt/vmtest/*.deb >/dev/null 2>&1; then
  ip link set lo up
  ulimit -n 65536
  exec /opt/vmtest/guest
fi

until [ -e /dev/vda ]; do sleep 0.1; done
mount -t ext4 /dev/vda /root
cd /root
mkdir -p opt/vmtest etc/systemd/system.conf.d etc/systemd/journald.conf.d
mount --bind /opt/vmtest opt/vmtest
echo server >etc/hostname
echo 127.0.0.1 localhost server >etc/hosts
printf '[Manager]\nDefaultTimeoutStartSec=10min\nDefaultDeviceTimeoutSec=10min\n' >etc/systemd/system.conf.d/vmtest.conf
printf '[Journal]\nForwardToConsole=yes\nStorage=volatile\n' >etc/systemd/journald.conf.d/vmtest.conf
printf '[Service]\nExecStart=/opt/vmtest/guest\nStandardOutput=file:/dev/console\nLimitNOFILE=65536\n' >etc/systemd/system/vmtest.service
ln -sf ../vmtest.service etc/systemd/system/multi-user.target.wants/
# A login prompt would take the console, and the others only take time.
for unit in getty.target e2scrub_reap.service timers.target; do
  ln -sf /dev/null "etc/systemd/system/$unit"
done
umount /proc /sys
mount --move /dev dev
mount --move . /
exec chroot . /sbin/init
