package disk

import (
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

var pageBytes = os.Getpagesize()

// Evicted reports whether some page of the range [from, to) is outside the page cache, or the kernel does not tell. It is false for a
// file without a descriptor.
func Evicted(f File, from, to int64) bool {
	if f.Fd() == NoFD || from >= to {
		return false
	}
	page := int64(pageBytes)
	from, to = from/page*page, (to+page-1)/page*page
	if cached := cachedBytes(f, from, to); cached > 0 {
		return cached < to-from
	}
	pages, err := CachedPages(f, from, to)
	return err != nil || slices.ContainsFunc(pages, func(state byte) bool { return state&1 == 0 })
}

// CachedPages returns a byte for each page of the range [from, to), whose lowest bit says whether the page is in the page cache. from
// must be a multiple of the page size.
func CachedPages(f File, from, to int64) ([]byte, error) {
	m, err := unix.Mmap(int(f.Fd()), from, int(to-from), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, os.NewSyscallError("mmap", err)
	}
	defer func() { _ = unix.Munmap(m) }()
	pages := make([]byte, (len(m)-1)/pageBytes+1)
	if _, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&m[0])), uintptr(len(m)), uintptr(unsafe.Pointer(&pages[0]))); errno != 0 {
		return nil, os.NewSyscallError("mincore", errno)
	}
	return pages, nil
}

// missingEnd returns the end of the last page of [from, to) that is not in the page cache, or from. Await of a range that ends in cached
// pages may return while earlier ones are still being read.
func missingEnd(f File, from, to int64) int64 {
	page := int64(pageBytes)
	first := from / page * page
	pages, err := CachedPages(f, first, to)
	if err != nil {
		return to
	}
	for len(pages) > 0 && pages[len(pages)-1]&1 != 0 {
		pages = pages[:len(pages)-1]
	}
	return min(max(first+int64(len(pages))*page, from), to)
}
