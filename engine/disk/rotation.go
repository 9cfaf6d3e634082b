package disk

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Rotates reports whether dir lies on a disk that has to seek, or on a volume with such a disk. Virtual disks often claim to rotate
// whatever lies below them, and do not count. It returns false if nothing can be found out.
func Rotates(dir string) bool {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return false
	}
	return rotates(fmt.Sprintf("/sys/dev/block/%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev)))
}

// virtualVendors are the SCSI vendors of hypervisors and clouds.
var virtualVendors = []string{"QEMU", "VMware", "Msft", "Google", "VBOX", "ORACLE"}

// rotates is Rotates for the folder of a block device in sysfs.
func rotates(device string) bool {
	device, err := filepath.EvalSymlinks(device)
	if err != nil {
		return false
	}
	if below, _ := filepath.Glob(filepath.Join(device, "slaves/*")); len(below) > 0 {
		return slices.ContainsFunc(below, rotates)
	}
	if _, err := os.Stat(filepath.Join(device, "partition")); err == nil {
		device = filepath.Dir(device)
	}
	attribute := func(name string) string {
		text, _ := os.ReadFile(filepath.Join(device, name))
		return strings.TrimSpace(string(text))
	}
	return strings.HasPrefix(filepath.Base(device), "sd") && attribute("queue/rotational") == "1" && !slices.Contains(virtualVendors, attribute("device/vendor"))
}
