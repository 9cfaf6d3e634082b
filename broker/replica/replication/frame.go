package replication

import (
	"io"
	"syscall"

	"millrace/engine"
	"millrace/raft/transport"
)

// Frame is a frame to write: Head, which the frame's checksum covers, and Pieces after it if Bulk is set. It is valid
// until Release, which must be called before the next frame is requested.
type Frame struct {
	Type   byte
	Head   []byte
	Bulk   bool
	Pieces []transport.Piece

	pins   []engine.Releaser // slabs
	files  []engine.Releaser
	copied []byte // small spans, joined; some Pieces refer to it
	from   int    // start of the last piece in copied; -1 if that piece is not there
}

// Size returns the number of bytes, without the transport's header.
func (f *Frame) Size() int {
	n := len(f.Head)
	for i := range f.Pieces {
		n += f.Pieces[i].Len
	}
	return n
}

// Unpin releases the slabs. The memory of the pieces must not be used any more. Files stay open.
func (f *Frame) Unpin() {
	for _, p := range f.pins {
		p.Release()
	}
	clear(f.pins)
	f.pins = f.pins[:0]
}

// Release releases everything that the frame refers to.
func (f *Frame) Release() {
	f.Unpin()
	for _, p := range f.files {
		p.Release()
	}
	clear(f.files)
	clear(f.Pieces)
	f.files, f.Pieces, f.Head, f.copied = f.files[:0], f.Pieces[:0], f.Head[:0], f.copied[:0]
	f.Bulk, f.from = false, -1
}

// BulkBytes appends the bulk to dst, for callers without a socket.
func (f *Frame) BulkBytes(dst []byte) ([]byte, error) {
	for i := range f.Pieces {
		p := &f.Pieces[i]
		if p.Mem != nil {
			dst = append(dst, p.Mem...)
			continue
		}
		at := len(dst)
		dst = append(dst, make([]byte, p.Len)...)
		if err := preadFull(p.FD, dst[at:], p.Pos); err != nil {
			return dst[:at], err
		}
	}
	return dst, nil
}

// preadFull reads all of b or returns an error.
func preadFull(fd int, b []byte, pos int64) error {
	for len(b) > 0 {
		n, err := syscall.Pread(fd, b, pos)
		switch {
		case err == syscall.EINTR: // an errno as the kernel returned it
			continue
		case err != nil:
			return err
		case n == 0:
			return io.ErrUnexpectedEOF
		}
		b, pos = b[n:], pos+int64(n)
	}
	return nil
}

// copyBelow is the size below which spans are copied into the frame: an element of a writev and a pinned slab would
// cost more.
const copyBelow = 8 << 10

// add adds the spans of one run to the bulk.
func (f *Frame) add(spans []engine.Span) {
	for i := range spans {
		s := &spans[i]
		switch n := len(s.Mem); {
		case s.Mem == nil:
			f.Pieces, f.from = append(f.Pieces, transport.Piece{FD: s.FD, Pos: s.Pos, Len: s.Len}), -1
			f.files = append(f.files, s.Owner)
		case n < copyBelow && n <= cap(f.copied)-len(f.copied):
			f.copy(s.Mem)
			s.Owner.Release()
		default:
			f.Pieces, f.from = append(f.Pieces, transport.Piece{Mem: s.Mem, Len: n}), -1
			f.pins = append(f.pins, s.Owner)
		}
	}
}

// copy appends b to copied. b must fit into its capacity, because pieces refer to that memory.
func (f *Frame) copy(b []byte) {
	if f.from < 0 {
		f.from = len(f.copied)
		f.Pieces = append(f.Pieces, transport.Piece{})
	}
	f.copied = append(f.copied, b...)
	last := &f.Pieces[len(f.Pieces)-1]
	last.Mem, last.Len = f.copied[f.from:], len(f.copied)-f.from
}

// take appends the bytes of spans to dst and releases the spans.
func take(dst []byte, spans []engine.Span) ([]byte, error) {
	var failed error
	for i := range spans {
		s := &spans[i]
		switch {
		case failed != nil:
		case s.Mem != nil:
			dst = append(dst, s.Mem...)
		default:
			at := len(dst)
			dst = append(dst, make([]byte, s.Len)...)
			failed = preadFull(s.FD, dst[at:], s.Pos)
		}
		s.Owner.Release()
	}
	return dst, failed
}
