package disk

import "golang.org/x/sys/unix"

// Evicted reports whether some page of the range [from, to) is known to be outside the page cache. It is false where the kernel does not
// tell (before Linux 6.5).
func Evicted(f File, from, to int64) bool {
	var stat unix.Cachestat_t
	if f.Fd() == NoFD || from >= to || unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{Off: uint64(from), Len: uint64(to - from)}, &stat, 0) != nil {
		return false
	}
	page := int64(pageBytes)
	return int64(stat.Cache) < (to-1)/page-from/page+1
}
