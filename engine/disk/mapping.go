package disk

import (
	"errors"
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"
)

// ErrFault means that a page of a mapped file could not be read, or lies beyond the file's end.
var ErrFault = errors.New("disk: fault in a mapped file")

// Map maps the first size bytes of a file for reading. Go code may read them only through Touch: a page that the disk cannot deliver
// would end the process. A system call that is given such a page fails with EFAULT.
//
// Map fails if the process's address space is limited, because the runtime ends a process whose heap cannot grow.
func Map(f File, size int64) ([]byte, error) {
	var space unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_AS, &space) == nil && space.Cur != unix.RLIM_INFINITY {
		return nil, unix.ENOMEM
	}
	m, err := unix.Mmap(int(f.Fd()), 0, int(size), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, err
	}
	if smallPages {
		_ = unix.Madvise(m, unix.MADV_HUGEPAGE) // one fault maps a whole folio of that size
	}
	_ = unix.Madvise(m, unix.MADV_RANDOM) // no read-ahead
	return m, nil
}

// Unmap ends a mapping.
func Unmap(m []byte) { _ = unix.Munmap(m) }

// Touch faults in the pages of a part of a mapping, so that a system call need not, and copies its first bytes to head. It blocks
// if they are not in the page cache.
func Touch(part, head []byte) error {
	return Guard(func() error {
		head[0] = part[len(part)-1]
		for at := 0; at < len(part); at += pageBytes {
			head[0] |= part[at]
		}
		keepReads(head)
		copy(head, part)
		return nil
	})
}

// Guard calls a function that reads a mapping. It returns ErrFault if the disk cannot deliver a page.
func Guard(read func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		r := recover()
		if _, isFault := r.(interface{ Addr() uintptr }); isFault {
			err = ErrFault
		} else if r != nil {
			panic(r)
		}
	}()
	return read()
}

var pageBytes = os.Getpagesize()

// keepReads keeps the compiler from removing the reads whose results are in b.
//
//go:noinline
func keepReads([]byte) {}
