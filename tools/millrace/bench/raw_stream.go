package bench

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
)

// rawStreamBuf is small enough to stay in the processor's cache, because most of the data is discarded.
const rawStreamBuf = 128 << 10

// rawStream reads an answer in pieces, so that it is never completely in memory. After an error all reads fail.
type rawStream struct {
	from io.Reader
	buf  []byte
	r, w int
	left int // remaining bytes of the answer
	err  error
}

func newRawStream(from io.Reader) *rawStream {
	return &rawStream{from: from, buf: make([]byte, rawStreamBuf)}
}

// begin waits for the next answer and reads its size.
func (s *rawStream) begin(max int) error {
	s.left = 4
	n := int(int32(s.uint32()))
	if s.err == nil && (n < 4 || n > max) {
		s.err = fmt.Errorf("a response announces %d bytes", n)
	}
	s.left = n
	return s.err
}

// peek returns the next n bytes without consuming them. n must not exceed the buffer's size. It returns nil after an
// error.
func (s *rawStream) peek(n int) []byte {
	if s.err == nil && n > s.left {
		s.err = io.ErrUnexpectedEOF
	}
	for s.err == nil && s.w-s.r < n {
		if s.r+n > len(s.buf) {
			s.w, s.r = copy(s.buf, s.buf[s.r:s.w]), 0
		}
		var got int
		got, s.err = s.from.Read(s.buf[s.w:])
		s.w += got
		if s.w-s.r >= n {
			s.err = nil
		}
	}
	if s.err != nil {
		return nil
	}
	return s.buf[s.r : s.r+n]
}

func (s *rawStream) take(n int) []byte {
	b := s.peek(n)
	if b != nil {
		s.r += n
		s.left -= n
		if s.r == s.w {
			s.r, s.w = 0, 0
		}
	}
	return b
}

// some consumes at least one and at most n bytes, as many as the buffer has.
func (s *rawStream) some(n int) []byte { return s.take(min(n, max(1, s.w-s.r))) }

// skip discards n bytes.
func (s *rawStream) skip(n int) {
	for n > 0 && s.err == nil {
		n -= len(s.some(n))
	}
}

// checksum discards n bytes and returns their CRC-32C, both as the continuation of before and alone.
func (s *rawStream) checksum(before uint32, n int) (continued, alone uint32) {
	continued = before
	for n > 0 && s.err == nil {
		b := s.some(n)
		continued, alone = crc32.Update(continued, castagnoli, b), crc32.Update(alone, castagnoli, b)
		n -= len(b)
	}
	return continued, alone
}

func (s *rawStream) uint16() uint16 {
	if b := s.take(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

func (s *rawStream) uint32() uint32 {
	if b := s.take(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

func (s *rawStream) uvarint() (v int) {
	for shift := 0; shift < 35; shift += 7 {
		b := s.take(1)
		if b == nil {
			return 0
		}
		v |= int(b[0]&0x7f) << shift
		if b[0] < 0x80 {
			return v
		}
	}
	s.err = fmt.Errorf("a number of more than five bytes")
	return 0
}

// count reads a compact length. It returns 0 for null and for empty.
func (s *rawStream) count() int { return max(0, s.uvarint()-1) }

func (s *rawStream) tags() {
	for range s.uvarint() {
		s.uvarint()
		s.skip(s.uvarint())
	}
}
