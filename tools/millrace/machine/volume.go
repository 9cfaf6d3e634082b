package machine

import "golang.org/x/sys/unix"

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
