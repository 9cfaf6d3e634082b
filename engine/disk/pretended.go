package disk

import (
	"io/fs"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// pretendedSpace is what statfs reports for one file system instead of the truth.
type pretendedSpace struct {
	device      uint64
	free, total int64
}

var pretended atomic.Pointer[pretendedSpace]

// PretendSpace makes OS report a fixed size and free space for the file system of dir, in the whole process. It is for tests that
// must not depend on the machine. A wrapper of OS would not do, because the engine treats only OS itself as a real disk.
func PretendSpace(dir string, free, total int64) error {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return &fs.PathError{Op: "stat", Path: dir, Err: err}
	}
	pretended.Store(&pretendedSpace{st.Dev, free, total})
	return nil
}

// statfs is unix.Statfs with the space of PretendSpace.
func statfs(path string, st *unix.Statfs_t) error {
	if err := unix.Statfs(path, st); err != nil {
		return err
	}
	var file unix.Stat_t
	if p := pretended.Load(); p != nil && unix.Stat(path, &file) == nil && file.Dev == p.device {
		unit := BlockBytes(st)
		st.Blocks, st.Bavail, st.Bfree = uint64(p.total/unit), uint64(p.free/unit), uint64(p.free/unit)
	}
	return nil
}
