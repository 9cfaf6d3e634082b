package format

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"millrace/engine/disk"
)

// LenientReader reads the logical bytes of a segment that may be damaged: its file, then its tail block. Bytes that the device cannot read
// or that the file lacks are zeros. A BatchScanner on it reports the batches there as damaged, and can go on behind them.
type LenientReader struct {
	f      io.ReaderAt
	file   int64 // bytes that the file should have
	stored int64 // bytes that it has, as far as reads have shown
	tail   []byte
	bad    map[int64]bool // positions of unreadable blocks. They are not read again, because a disk takes seconds to give up
}

// NewLenientReader returns the reader of a segment whose first fileBytes are in f. f is nil if the file is missing.
func NewLenientReader(f io.ReaderAt, fileBytes int64, tail []byte) *LenientReader {
	r := &LenientReader{f: f, file: fileBytes, tail: tail, bad: make(map[int64]bool)}
	if f != nil {
		r.stored = fileBytes
	}
	return r
}

// Unreadable reports whether the error of a read means that the device or the file system cannot deliver the stored bytes.
func Unreadable(err error) bool {
	// Direct reads get ENODATA for a medium error and EILSEQ for a failed integrity check. ext4 and XFS use the last two for their own checks.
	errno, _ := errors.AsType[syscall.Errno](err)
	return errno == syscall.EIO || errno == syscall.ENODATA || errno == syscall.EILSEQ || errno == syscall.EBADMSG || errno == syscall.EUCLEAN
}

// ReadAt implements io.ReaderAt.
func (r *LenientReader) ReadAt(p []byte, pos int64) (int, error) {
	n := int(min(int64(len(p)), max(0, r.file-pos)))
	if err := r.readFile(p[:n], pos); err != nil {
		return 0, err
	}
	if n += copy(p[n:], r.tail[min(int64(len(r.tail)), max(0, pos-r.file)):]); n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (r *LenientReader) readFile(p []byte, pos int64) error {
	if len(p) == 0 || r.problem(pos, pos+int64(len(p))) == "" && ReadFull(r.f, p, pos) == nil {
		return nil
	}
	for len(p) > 0 && pos < r.stored {
		n, got := min(len(p), int(BlockSize-pos%BlockSize)), 0
		if block := disk.AlignDown(pos); !r.bad[block] {
			var err error
			switch got, err = r.f.ReadAt(p[:n], pos); {
			case got == n:
			case Unreadable(err):
				r.bad[block] = true
			case err == nil, errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
				r.stored = pos + int64(got)
			default:
				return err
			}
		}
		clear(p[got:n])
		p, pos = p[n:], pos+int64(n)
	}
	clear(p)
	return nil
}

// problem says why some of the bytes [from, to) could not be read, or returns "". r may be nil.
func (r *LenientReader) problem(from, to int64) string {
	if r == nil || from >= r.file {
		return ""
	}
	to = min(to, r.file)
	for at := disk.AlignDown(from); at < to && len(r.bad) > 0; at += BlockSize {
		if r.bad[at] {
			return fmt.Sprintf("the device cannot read byte %d: %v", at, syscall.EIO)
		}
	}
	switch {
	case r.f == nil:
		return "the segment's file is missing"
	case to > r.stored:
		return "the file is too short"
	}
	return ""
}

// nextStored returns pos, or the start of the tail block if the file ends before pos. r may be nil.
func (r *LenientReader) nextStored(pos int64) int64 {
	if r != nil && pos >= r.stored {
		return max(pos, r.file)
	}
	return pos
}
