package batch

import (
	"bytes"
	"encoding/binary"
	"io"
	"sync"

	"github.com/pierrec/lz4/v4"
)

// The fields of an lz4 frame.
const (
	lz4Magic      = "\x04\x22\x4d\x18"
	lz4HeaderSize = 7 // magic, flags, block size and checksum

	lz4Independent     = 0x20
	lz4BlockChecksum   = 0x10
	lz4ContentSize     = 0x08
	lz4ContentChecksum = 0x04

	lz4Stored = 1 << 31 // in the size of a block: it is not compressed

	// lz4PlainHeader is what the Java client and librdkafka write: independent blocks of 64 KiB, and no optional field.
	lz4PlainHeader = lz4Magic + "\x60\x40\x82"
)

// lz4Source is the library's reader of frames with its input, pooled together.
type lz4Source struct {
	in bytes.Reader
	lz *lz4.Reader
}

var lz4Readers = sync.Pool{New: func() any { return &lz4Source{lz: lz4.NewReader(nil)} }}

// oneLZ4Frame reports whether src is exactly one frame of independent blocks, none of which is empty. Kafka's
// Lz4BlockInputStream reads nothing else. It does not check the contents of blocks, or checksums.
func oneLZ4Frame(src []byte) bool {
	if len(src) < lz4HeaderSize || string(src[:len(lz4Magic)]) != lz4Magic || src[len(lz4Magic)]&lz4Independent == 0 {
		return false
	}
	for at := lz4HeaderSize + lz4Optional(src, lz4ContentSize, 8); at+4 <= len(src); {
		size := binary.LittleEndian.Uint32(src[at:])
		switch at += 4; size {
		case 0:
			return at+lz4Optional(src, lz4ContentChecksum, 4) == len(src)
		case lz4Stored, 1:
			return false
		}
		at += int(size&^lz4Stored) + lz4Optional(src, lz4BlockChecksum, 4)
	}
	return false
}

// lz4Optional returns size if a frame has the field that flag stands for, and otherwise 0.
func lz4Optional(frame []byte, flag byte, size int) int {
	if frame[len(lz4Magic)]&flag == 0 {
		return 0
	}
	return size
}

// lz4Blocks has the blocks behind lz4PlainHeader, which oneLZ4Frame has accepted. It spares the copies and allocations of
// the library's reader.
type lz4Blocks struct {
	rest     []byte
	portable bool // see stream
}

// Read implements io.Reader for a p of streamPiece bytes. It decompresses one block.
func (l *lz4Blocks) Read(p []byte) (n int, err error) {
	size := binary.LittleEndian.Uint32(l.rest)
	if size == 0 {
		return 0, io.EOF
	}
	block := l.rest[4:][:size&^lz4Stored]
	l.rest = l.rest[4+len(block):]
	switch {
	case len(block) > len(p):
		err = lz4.ErrOptionInvalidBlockSize
	case size&lz4Stored != 0:
		return copy(p, block), nil
	default:
		n, err = lz4.UncompressBlock(block, p)
	}
	if l.portable && (err != nil || !lz4EndsWell(block, p[:n])) {
		return 0, ErrNotPortable
	}
	return n, err
}

func (s *stream) openLZ4(packed []byte) error {
	switch one := oneLZ4Frame(packed); {
	case one && string(packed[:lz4HeaderSize]) == lz4PlainHeader:
		s.blocks = lz4Blocks{rest: packed[lz4HeaderSize:], portable: s.portable}
		s.src = &s.blocks
		return nil
	case !one && s.portable:
		return ErrNotPortable
	}
	s.lz4 = lz4Readers.Get().(*lz4Source)
	s.lz4.in.Reset(packed)
	s.lz4.lz.Reset(&s.lz4.in)
	s.src = s.lz4.lz
	if s.portable {
		s.frame = newLZ4CheckedFrame(s.lz4, packed)
		s.src = &s.frame
	}
	return nil
}
