package disk

import (
	"io/fs"
	"math"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The request FS_IOC_FIEMAP and the flag FIEMAP_EXTENT_SHARED, of linux/fiemap.h.
const (
	fiemapRequest = 0xc020660b
	extentShared  = 0x2000
)

// fiemap is the argument of fiemapRequest.
type fiemap struct {
	start, length       uint64
	_, mapped, count, _ uint32
	extents             [64]struct {
		logical, _, length uint64
		_                  [2]uint64
		flags              uint32
		_                  [3]uint32
	}
}

// OnXFS reports whether a path of the operating system lies on XFS.
func OnXFS(path string) bool { return XFSBlockBytes(path) > 0 }

// XFSBlockBytes returns the block size of the XFS that has a path of the operating system, or 0 for another filesystem.
func XFSBlockBytes(path string) int64 {
	var st unix.Statfs_t
	if unix.Statfs(path, &st) != nil || st.Type != unix.XFS_SUPER_MAGIC {
		return 0
	}
	return st.Bsize
}

// MarkedShared reports whether XFS passes direct writes of Alignment through the page cache, because it has larger blocks and the file has
// been shared. That mark outlasts the other file, until Unshare removes it. Before Linux 6.14 it cannot be seen.
func MarkedShared(f File) bool {
	stx := directAlignment(int(f.Fd()))
	return stx.Dio_read_offset_align != 0 && stx.Dio_offset_align > max(stx.Dio_read_offset_align, Alignment)
}

// SharedBytes returns how much of a file lies in blocks that another file has too, as after cp on XFS. Overwriting those needs free
// space. It returns 0 on other filesystems, where Unshare cannot help.
func SharedBytes(f File) (bytes int64) {
	if f.Fd() == NoFD || !OnXFS(f.Name()) {
		return 0
	}
	var m fiemap
	for {
		m.length, m.count = math.MaxUint64, uint32(len(m.extents))
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fiemapRequest, uintptr(unsafe.Pointer(&m))); errno != 0 || m.mapped == 0 {
			return bytes
		}
		for _, x := range m.extents[:m.mapped] {
			if m.start = x.logical + x.length; x.flags&extentShared != 0 {
				bytes += int64(x.length)
			}
		}
	}
}

// Unshare gives the first size bytes of a file blocks of their own. It blocks while the kernel copies them through the page cache.
func Unshare(f File, size int64) error {
	fd := int(f.Fd())
	err := unix.Fallocate(fd, unix.FALLOC_FL_UNSHARE_RANGE, 0, size)
	if err == nil && MarkedShared(f) && unix.Syncfs(fd) == nil { // the mark stays while the inode counts as dirty, which fsync does not end
		err = unix.Fallocate(fd, unix.FALLOC_FL_UNSHARE_RANGE, 0, size)
	}
	if err != nil {
		return &fs.PathError{Op: "unshare", Path: f.Name(), Err: err}
	}
	return f.AdviseDontNeed(0, 0)
}
