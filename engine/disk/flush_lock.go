package disk

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// FlushBlocksWrites reports whether a flush of a file in dir keeps writes to its reserved blocks from starting and from completing.
// XFS before Linux 6.18 holds the inode's lock while it writes its journal (xfs_fsync_flush_log). No call reveals that, so the answer
// goes by the kernel's version, and must decide only about speed.
func FlushBlocksWrites(dir string) bool {
	var u unix.Utsname
	return unix.Uname(&u) == nil && flushBlocksWrites(filesystemType(dir), unix.ByteSliceToString(u.Release[:]))
}

func flushBlocksWrites(filesystem uint32, release string) bool {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil {
		return false
	}
	return filesystem == unix.XFS_SUPER_MAGIC && (major < 6 || major == 6 && minor < 18)
}
