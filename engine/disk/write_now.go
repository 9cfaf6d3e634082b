package disk

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// NowWriter is a Queue whose owner may also wait for a write itself. That saves two wake-ups of threads, which take
// longer than the write when all cores are busy.
type NowWriter interface {
	Queue
	// WriteNow writes p at off, durably, before it returns. The next Reap returns its completion.
	WriteNow(f File, p []byte, off int64, id uint64) error
}

// nowQueue is the part of WriteNow that does not depend on the backend.
type nowQueue struct {
	written []Completion // not reaped yet
}

// WriteNow implements NowWriter.
func (q *nowQueue) WriteNow(f File, p []byte, off int64, id uint64) error {
	fd := f.Fd()
	if fd == NoFD {
		return ErrForeignFile
	}
	n, err := writeAt(int(fd), p, off, true)
	q.written = append(q.written, Completion{ID: id, N: n, Err: err})
	return nil
}

// reapWritten appends the completions of WriteNow to dst.
func (q *nowQueue) reapWritten(dst []Completion) []Completion {
	if len(q.written) == 0 {
		return dst
	}
	dst = append(dst, q.written...)
	q.written = q.written[:0]
	return dst
}

// writeAt is one pwritev2; dsync asks that the bytes be on the device when it returns.
func writeAt(fd int, p []byte, off int64, dsync bool) (int, error) {
	iov := unix.Iovec{Base: unsafe.SliceData(p)}
	iov.SetLen(len(p))
	flags := 0
	if dsync {
		flags = unix.RWF_DSYNC
	}
	for {
		// The offset is passed as two halves of a long: all of it in the first on 64 bit.
		n, _, errno := unix.Syscall6(unix.SYS_PWRITEV2, uintptr(fd), uintptr(unsafe.Pointer(&iov)), 1, uintptr(off), 0, uintptr(flags))
		switch errno {
		case 0:
			return int(n), shortWrite(int(n), len(p))
		case unix.EINTR: // nothing was written
		default:
			return 0, errno
		}
	}
}
