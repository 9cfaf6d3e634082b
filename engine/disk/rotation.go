package disk

import (
	"path/filepath"
	"slices"
)

// zfsMagic is the type of OpenZFS in statfs(2).
const zfsMagic = 0x2fc12fc1

// Rotates reports whether dir lies on a disk that has to seek, or on a volume with such a disk. Virtual disks often claim to rotate
// whatever lies below them, and do not count. ZFS shows no disks, and counts. Otherwise Rotates returns false if nothing can be found out.
func Rotates(dir string) bool {
	return filesystemType(dir) == zfsMagic || slices.ContainsFunc(Devices("/sys", dir), rotates)
}

// virtualVendors are the SCSI vendors of hypervisors and clouds.
var virtualVendors = []string{"QEMU", "VMware", "Msft", "Google", "VBOX", "ORACLE"}

// virtualNames are how the names of virtio and Xen disks begin, and those of devices over files or the network.
var virtualNames = []string{"vd", "xvd", "loop", "nbd", "rbd", "drbd", "ublk", "zd"}

// rotates is Rotates for the folder of a block device in sysfs.
func rotates(device string) bool {
	return slices.ContainsFunc(disksBelow(device), func(disk string) bool {
		virtual := hasPrefixIn(filepath.Base(disk), virtualNames) || slices.Contains(virtualVendors, attribute(disk, "device/vendor"))
		return !virtual && attribute(disk, "queue/rotational") == "1"
	})
}
