package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// Physical returns the names of the hardware that serves dir, in ascending order: the disks below partitions, logical volumes, encrypted
// devices and arrays, the drive of an NVMe namespace, or a ZFS pool. Directories that have a name in common compete for one queue. It returns
// none if the filesystem shows no device, like NFS. sysfs is usually "/sys".
func Physical(sysfs, dir string) []string {
	var st unix.Stat_t
	if filesystemType(dir) != zfsMagic || unix.Stat(dir, &st) != nil {
		return physicalNames(Devices(sysfs, dir))
	}
	mounts, _ := os.ReadFile("/proc/self/mountinfo") // without the list the pool is not known
	return zfsPool(string(mounts), fmt.Sprintf("%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev)))
}

// physicalNames is Physical for folders of block devices in sysfs.
func physicalNames(devices []string) (names []string) {
	for _, disk := range disksBelow(devices...) {
		names = append(names, filepath.Base(driveOf(disk)))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// disksBelow returns the folders of the whole disks at the bottom of some block devices. A disk may occur several times.
func disksBelow(devices ...string) (disks []string) {
	for _, device := range devices {
		device, err := filepath.EvalSymlinks(device)
		if err != nil {
			continue
		}
		if _, err := os.Stat(filepath.Join(device, "partition")); err == nil {
			device = filepath.Dir(device)
		}
		if below, _ := filepath.Glob(filepath.Join(device, "slaves/*")); len(below) > 0 {
			disks = append(disks, disksBelow(below...)...)
		} else {
			disks = append(disks, device)
		}
	}
	return disks
}

// virtualModels are how the models of the NVMe controllers of hypervisors and clouds begin.
var virtualModels = []string{"nvme_card", "MSFT", "Microsoft", "Amazon", "QEMU", "VMware", "ORCL"}

// driveOf returns the folder of the controller or subsystem if a disk is a namespace of a local NVMe drive, and otherwise the disk's own.
// The namespaces of a virtual controller, or of one across a network, are volumes with rates of their own.
func driveOf(disk string) string {
	drive, err := filepath.EvalSymlinks(filepath.Join(disk, "device"))
	if err != nil || hasPrefixIn(attribute(drive, "model"), virtualModels) {
		return disk
	}
	controllers, _ := filepath.Glob(filepath.Join(drive, "nvme*")) // of a subsystem
	if slices.ContainsFunc(append(controllers, drive), func(c string) bool { return attribute(c, "transport") == "pcie" }) {
		return drive
	}
	return disk
}

// zfsPool returns the name of the pool whose dataset has a device number, from the text of proc_pid_mountinfo(5).
func zfsPool(mounts, number string) []string {
	for line := range strings.Lines(mounts) {
		mount, super, _ := strings.Cut(line, " - ")
		if m, s := strings.Fields(mount), strings.Fields(super); len(m) > 2 && len(s) > 1 && m[2] == number {
			pool, _, _ := strings.Cut(s[1], "/")
			return []string{"the ZFS pool " + pool}
		}
	}
	return nil
}

// attribute returns the text of a file in a folder of sysfs, or "".
func attribute(folder, name string) string {
	text, _ := os.ReadFile(filepath.Join(folder, name))
	return strings.TrimSpace(string(text))
}

func hasPrefixIn(s string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// diskGroups gives one name to volumes whose disks overlap. It is safe for concurrent use.
type diskGroups struct {
	mu sync.Mutex
	of map[string]string // by disk; an entry never changes
}

// name returns the name of the group for a volume on some disks, which must be sorted. It is always the same for the same disks. A volume
// that spans two groups joins the first.
func (g *diskGroups) name(disks []string) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.of == nil {
		g.of = make(map[string]string)
	}
	name := disks[0]
	if i := slices.IndexFunc(disks, func(disk string) bool { return g.of[disk] != "" }); i >= 0 {
		name = g.of[disks[i]]
	}
	for _, disk := range disks {
		if g.of[disk] == "" {
			g.of[disk] = name
		}
	}
	return name
}
