package machine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"millrace/engine/disk"
)

// Cores is how many CPUs this process may use at a time. The runtime has read the affinity mask and the
// control group's quota.
func Cores() int { return runtime.GOMAXPROCS(0) }

// kernelBytes finds one field of a process's status in bytes.
func kernelBytes(text, field string) (int64, error) {
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		if name == field {
			kib, err := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(value), "kB")), 10, 64)
			return kib << 10, err
		}
	}
	return 0, fmt.Errorf("the kernel does not tell %s", field)
}

// Disk is the size and the free space in bytes of the file system that dir is on, or will be on once it is
// created.
func Disk(dir string) (total, free int64, err error) {
	st, err := statfs(dir)
	if err != nil {
		return 0, 0, err
	}
	unit := disk.BlockBytes(&st)
	return int64(st.Blocks) * unit, int64(st.Bavail) * unit, nil
}

// FileSystem is the name of the file system that dir is on, or will be on.
func FileSystem(dir string) (string, error) {
	st, err := statfs(dir)
	if err != nil {
		return "", err
	}
	if name, ok := fileSystems[uint32(st.Type)]; ok {
		return name, nil
	}
	return fmt.Sprintf("type %#x", uint32(st.Type)), nil
}

// fileSystems are the magic numbers of statfs(2).
var fileSystems = map[uint32]string{
	unix.EXT4_SUPER_MAGIC:      "ext4",
	unix.XFS_SUPER_MAGIC:       "xfs",
	unix.BTRFS_SUPER_MAGIC:     "btrfs",
	unix.TMPFS_MAGIC:           "tmpfs",
	unix.OVERLAYFS_SUPER_MAGIC: "overlay",
	unix.NFS_SUPER_MAGIC:       "nfs",
	unix.FUSE_SUPER_MAGIC:      "fuse",
	unix.F2FS_SUPER_MAGIC:      "f2fs",
	0x2fc12fc1:                 "zfs",
	0xca451a4e:                 "bcachefs",
	0x01021997:                 "9p",
}

// statfs asks about dir, or the nearest directory above it that exists.
func statfs(dir string) (unix.Statfs_t, error) {
	var st unix.Statfs_t
	existing, err := Existing(dir)
	if err != nil {
		return st, err
	}
	if err := unix.Statfs(existing, &st); err != nil {
		return st, fmt.Errorf("statfs %s: %w", existing, err)
	}
	return st, nil
}

// Devices are the folders in /sys of the block devices that dir is on, or will be on: often one partition.
func Devices(dir string) ([]string, error) {
	existing, err := Existing(dir)
	if err != nil {
		return nil, err
	}
	devices := disk.Devices("/sys", existing)
	if len(devices) == 0 {
		return nil, fmt.Errorf("the kernel does not show the block device behind %s", existing)
	}
	return devices, nil
}

// Device is the first of Devices.
func Device(dir string) (string, error) {
	devices, err := Devices(dir)
	if err != nil {
		return "", err
	}
	return devices[0], nil
}

// HasMountOption tells whether the file system of a device, a folder of Device, is mounted with an option of its own, such as discard.
func HasMountOption(device, option string) bool {
	number, err := os.ReadFile(filepath.Join(device, "dev"))
	if err != nil {
		return false
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	return err == nil && hasMountOption(string(mounts), strings.TrimSpace(string(number)), option)
}

// hasMountOption looks for it in the text of proc_pid_mountinfo(5).
func hasMountOption(mounts, number, option string) bool {
	for line := range strings.Lines(mounts) {
		mount, super, _ := strings.Cut(line, " - ")
		f, s := strings.Fields(mount), strings.Fields(super)
		if len(f) > 2 && f[2] == number && len(s) > 2 && slices.Contains(strings.Split(s[2], ","), option) {
			return true
		}
	}
	return false
}

// WholeDevice is the folder of the disk that a device is a partition of, or its own.
func WholeDevice(device string) string {
	if _, err := os.Stat(filepath.Join(device, "partition")); err == nil {
		return filepath.Dir(device)
	}
	return device
}

// Existing is dir, or the nearest directory above it that exists.
func Existing(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	for {
		_, err := os.Stat(dir)
		if err == nil {
			return dir, nil
		}
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return "", err
		}
		dir = filepath.Dir(dir)
	}
}

// Kernel is the release of the running kernel.
func Kernel() string {
	var u unix.Utsname
	if unix.Uname(&u) != nil {
		return "unknown"
	}
	return unix.ByteSliceToString(u.Release[:])
}

// CPUModel is the name of the first CPU.
func CPUModel() string {
	text, _ := os.ReadFile("/proc/cpuinfo") // without it the architecture is named
	return cpuModel(string(text))
}

// cpuModel finds the name in the text of /proc/cpuinfo. On arm64 that has only the numbers of the maker and the design.
func cpuModel(cpuinfo string) string {
	fields := map[string]string{}
	for line := range strings.Lines(cpuinfo) {
		if name, value, ok := strings.Cut(line, ":"); ok && fields[strings.TrimSpace(name)] == "" {
			fields[strings.TrimSpace(name)] = strings.TrimSpace(value)
		}
	}
	switch {
	case fields["model name"] != "":
		return fields["model name"]
	case fields["CPU part"] != "":
		return fmt.Sprintf("ARMv%s (implementer %s, part %s)", fields["CPU architecture"], fields["CPU implementer"], fields["CPU part"])
	}
	return runtime.GOARCH
}
