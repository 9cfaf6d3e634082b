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
func OnXFS(path string) bool {
	var st unix.Statfs_t
	return unix.Statfs(path, &st) == nil && st.Type == unix.XFS_SUPER_MAGIC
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
	if err := unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_UNSHARE_RANGE, 0, size); err != nil {
		return &fs.PathError{Op: "unshare", Path: f.Name(), Err: err}
	}
	return f.AdviseDontNeed(0, 0)
}
