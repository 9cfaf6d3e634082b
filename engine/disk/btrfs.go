package disk

import "golang.org/x/sys/unix"

// noCOW is FS_NOCOW_FL of linux/fs.h, which chattr calls C.
const noCOW = 0x00800000

// btrfsFlags returns the attributes of a file on btrfs. ok is false for any other file.
func btrfsFlags(f File) (flags uint32, ok bool) {
	var st unix.Statfs_t
	if f.Fd() == NoFD || unix.Fstatfs(int(f.Fd()), &st) != nil || uint32(st.Type) != unix.BTRFS_SUPER_MAGIC {
		return 0, false
	}
	flags, err := unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS)
	return flags, err == nil
}

// OverwriteInPlace lets later writes to a file reuse its blocks on btrfs, so that they succeed on a full disk. The file must be empty.
// It gets no checksums of the filesystem then, and must have its own. If btrfs refuses, the file stays as it is.
func OverwriteInPlace(f File) {
	if flags, ok := btrfsFlags(f); ok && flags&noCOW == 0 {
		_ = unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags|noCOW))
	}
}

// CopiesOnWrite reports whether a file lies on btrfs, and was made without OverwriteInPlace.
func CopiesOnWrite(f File) bool {
	flags, ok := btrfsFlags(f)
	return ok && flags&noCOW == 0
}
