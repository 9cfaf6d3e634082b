package disk

import (
	"cmp"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"

	"millrace/engine/internal/gate"
)

const (
	// HugePage is how much the device is asked for at once: a huge page, which the kernel reads as a whole.
	// Commits wait behind such a read; behind 8 MiB, which the kernel's own read-ahead may take, they would wait for 5
	// ms. When the range is sent, the kernel reads ahead by as much as the device's read_ahead_kb allows, and no file
	// can opt out of that. millrace doctor reports large values.
	HugePage = 2 << 20
	// Await reads one byte in each touchBytes to see whether the advice was followed. That is more than the kernel
	// reads for one byte, and less than it takes at once.
	touchBytes = 256 << 10
	// askBytes is the most that one advice asks for: the kernel cuts it to the read-ahead of the device, by default this much.
	askBytes = 128 << 10
)

// ReadAhead is BringIn without a gate. turn is called before each request to the device, and may wait.
func ReadAhead(f File, from, to int64, turn func()) error {
	for at := AlignDown(from); at < to; at += HugePage - at%HugePage {
		end := min(at-at%HugePage+HugePage, to)
		if cachedBytes(f, at, end) < end-at {
			turn()
		}
		if err := bringPage(f, at, end, gate.Lane{}); err != nil {
			return err
		}
	}
	return nil
}

// BringIn brings the range [from, to) of a file with a kernel descriptor into the page cache and waits for it. It
// blocks. io.EOF: the file ends before to. Each request to the device passes the lane.
func BringIn(f File, from, to int64, lane gate.Lane) error {
	for at := AlignDown(from); at < to; {
		if lane.Piece() < HugePage {
			l := Loader{Lane: lane}
			l.Load(f, at, to)
			return cmp.Or(l.Wait(), Await(f, at, to)) // other reads may have asked for parts of it
		}
		end := min(at-at%HugePage+HugePage, to)
		if err := bringPage(f, at, end, lane); err != nil {
			return err
		}
		at = end
	}
	return nil
}

// bringPage is BringIn for a range within one huge page.
func bringPage(f File, at, end int64, lane gate.Lane) error {
	var pass gate.Pass
	defer func() { pass.Leave() }()
	turn := func() {
		base := at - at%HugePage
		size, _ := f.Size() // the read reports the error
		pass = lane.Enter(HugePage).Shrink(missingBytes(f, base, max(end, min(base+HugePage, size))))
	}
	// Do not try a read to see whether the range is there. If it is not, the kernel reads a single page, even with
	// RWF_NOWAIT, and then no large page fits beside that one.
	switch cached := cachedBytes(f, at, end); {
	case cached >= end-at:
	case cached > 0, !smallPages: // another read may have taken small pages here
		pass = lane.Enter(int(end - at - cached)).Shrink(missingBytes(f, at, end))
		Ask(f, at, end)
	case !askHuge(f, at, end, !lane.Open(), turn):
		Ask(f, at, end)
	}
	return Await(f, at, end)
}

// askHuge makes the kernel read the huge page of the file in which [at, end) lies, and reports whether the range is in memory then.
// On the first fault of a mapping with MADV_HUGEPAGE the kernel reads a whole one, as one folio if it can, and nothing beyond it.
// No other call makes the kernel read a huge page. Kernels before 5.18, and those without huge pages, read one small page or none.
//
// The open file remembers that read, and its first read of the page then fetches the next huge page too, which no gate sees. With alone,
// another open file takes the fault, so that f remembers nothing.
func askHuge(f File, at, end int64, alone bool, turn func()) bool {
	fd := int(f.Fd())
	if alone {
		if other, err := unix.Open("/proc/self/fd/"+strconv.Itoa(fd), unix.O_RDONLY|unix.O_CLOEXEC, 0); err == nil {
			defer func() { _ = unix.Close(other) }()
			fd = other
		}
	}
	base := at - at%HugePage // all of the page is mapped, because some kernels end the read at the end of the mapping
	m, err := unix.Mmap(fd, base, HugePage, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Munmap(m) }()
	first, last := m[at-base:][:Alignment], m[AlignDown(end-1)-base:][:Alignment]
	if isResident(first) && isResident(last) {
		return true
	}
	turn()
	_ = unix.Madvise(m, unix.MADV_HUGEPAGE) // without it: small pages
	_ = unix.Madvise(m, unix.MADV_RANDOM)   // nothing beyond the page
	return unix.Madvise(first, unix.MADV_POPULATE_READ) == nil && isResident(last)
}

// cachedBytes returns the size of the pages of [at, end) that are in the page cache, or are being read. It returns 0 where
// the kernel does not tell (before Linux 6.5). Unlike a mapping, it takes no lock of the address space, which all threads
// share.
func cachedBytes(f File, at, end int64) int64 {
	var stat unix.Cachestat_t
	if unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{Off: uint64(at), Len: uint64(end - at)}, &stat, 0) != nil {
		return 0
	}
	return int64(stat.Cache) * int64(unix.Getpagesize())
}

// missingBytes returns what a read of [at, end) would take from the device.
func missingBytes(f File, at, end int64) int { return int(end - at - cachedBytes(f, at, end)) }

// isResident reports whether the page m is in memory.
func isResident(m []byte) bool {
	var there byte
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&m[0])), uintptr(len(m)), uintptr(unsafe.Pointer(&there)))
	return errno == 0 && there&1 != 0
}

// Ask makes the kernel read a range as single pages, which takes three times as much CPU time as huge ones. It does not wait.
func Ask(f File, at, end int64) {
	for ; at < end; at += askBytes {
		_ = unix.Fadvise(int(f.Fd()), at, min(end-at, askBytes), unix.FADV_WILLNEED)
	}
}

// Await waits for a range that was asked for, by reading some of its bytes.
func Await(f File, at, end int64) error {
	var b [1]byte
	for at < end {
		at = min(at+touchBytes, end)
		if _, err := f.ReadAt(b[:], at-1); err != nil {
			return err
		}
	}
	return nil
}
