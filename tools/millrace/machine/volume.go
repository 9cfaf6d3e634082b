package machine

import (
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Mount identifies a mounted file system across reboots, which change the numbers of devices and mounts.
type Mount struct {
	Point string `json:"mount_point"`
	// Born is the birth time of the mount's root directory in Unix nanoseconds, which tells two disks at one mount point apart. It is
	// 0 if the file system has none, and for the root file system, which an update of the system may replace.
	Born int64 `json:"born_ns,omitempty"`
}

// Is reports whether nothing shows that two mounts differ.
func (m Mount) Is(other Mount) bool {
	return m.Point == other.Point && (m.Born == other.Born || m.Born == 0 || other.Born == 0)
}

// MountAt returns the mount on which dir is, or will be.
func MountAt(dir string) (Mount, error) {
	dir, err := Existing(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return Mount{}, err
	}
	for id := mountOf(dir); dir != "/" && mountOf(filepath.Dir(dir)) == id; {
		dir = filepath.Dir(dir)
	}
	var x unix.Statx_t
	if dir == "/" || unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_BTIME, &x) != nil || x.Mask&unix.STATX_BTIME == 0 {
		return Mount{Point: dir}, nil
	}
	return Mount{Point: dir, Born: x.Btime.Sec*1e9 + int64(x.Btime.Nsec)}, nil
}

// OnVolume reports whether dir is, or will be, on a mount that outlives a container: neither its root nor a tmpfs.
func OnVolume(dir string) bool {
	dir, err := Existing(dir)
	if err != nil {
		return true // the caller gets the error when it uses the directory
	}
	name, _ := FileSystem(dir)
	return name != "tmpfs" && mountOf(dir) != mountOf("/")
}

// mountOf identifies the mount of a path. Where the kernel has no mount ids, it identifies the device.
func mountOf(path string) uint64 {
	var x unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &x) == nil && x.Mask&unix.STATX_MNT_ID != 0 {
		return x.Mnt_id
	}
	var st unix.Stat_t
	_ = unix.Stat(path, &st) // the path exists
	return st.Dev
}
