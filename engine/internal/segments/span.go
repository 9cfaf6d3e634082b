package segments

import (
	"errors"
	"fmt"
	"io"

	"golang.org/x/sys/unix"
)

// Releaser is a reference that must be released once.
type Releaser interface{ Release() }

// Span is a piece of a read's result: memory (Mem != nil) or a range of a file.
type Span struct {
	Mem []byte
	FD  int
	Pos int64
	Len int
	// Budgeted is set for memory that counts against a limit of its own, so that a slow consumer may hold it.
	Budgeted bool
	Owner    Releaser // to be released exactly once, when the bytes were sent
}

// ReleaseSpans releases the owners of spans that will not be sent, and clears the spans.
func ReleaseSpans(spans []Span) {
	for i := range spans {
		spans[i].Owner.Release()
	}
	clear(spans)
}

// noRelease is the owner of memory that the garbage collector frees.
type noRelease struct{}

// Release does nothing.
func (noRelease) Release() {}

// AppendTo appends the bytes of the span to b.
func (s *Span) AppendTo(b []byte) ([]byte, error) {
	if s.Mem != nil {
		return append(b, s.Mem...), nil
	}
	at := len(b)
	b = append(b, make([]byte, s.Len)...)
	for done := 0; done < s.Len; {
		n, err := unix.Pread(s.FD, b[at+done:], s.Pos+int64(done))
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return b, fmt.Errorf("engine: read a segment: %w", err)
		case n == 0:
			return b, fmt.Errorf("engine: read a segment: %w", io.ErrUnexpectedEOF)
		default:
			done += n
		}
	}
	return b, nil
}
