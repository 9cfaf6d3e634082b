package varint

import (
	"encoding/binary"
	"math"
)

// Reader takes values off the front of B. The first value that is missing or too large for its type sets Bad and
// empties B. That value and all later ones are zero, so callers need to check Bad only once, at the end.
type Reader struct {
	B   []byte
	Bad bool
}

// Fail marks the input as bad. Callers use it for a value that is not allowed at its place.
func (r *Reader) Fail() { r.B, r.Bad = nil, true }

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.B) == 0 {
		r.Fail()
		return 0
	}
	v := r.B[0]
	r.B = r.B[1:]
	return v
}

// Uint reads an unsigned number.
func (r *Reader) Uint() uint64 {
	v, n := binary.Uvarint(r.B)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.B = r.B[n:]
	return v
}

// Int reads a signed number.
func (r *Reader) Int() int64 {
	v, n := binary.Varint(r.B)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.B = r.B[n:]
	return v
}

// Int32 reads a signed number of 32 bits.
func (r *Reader) Int32() int32 {
	v := r.Int()
	if v < math.MinInt32 || v > math.MaxInt32 {
		r.Fail()
		return 0
	}
	return int32(v)
}

// Uint16 reads an unsigned number of 16 bits.
func (r *Reader) Uint16() uint16 {
	v := r.Uint()
	if v > math.MaxUint16 {
		r.Fail()
		return 0
	}
	return uint16(v)
}

// Fill reads len(dst) plain bytes.
func (r *Reader) Fill(dst []byte) {
	if len(r.B) < len(dst) {
		r.Fail()
		return
	}
	r.B = r.B[copy(dst, r.B):]
}

// String reads a text and the length before it, which must be at most most.
func (r *Reader) String(most int) string {
	n := r.Uint()
	if n > uint64(min(most, len(r.B))) {
		r.Fail()
		return ""
	}
	s := string(r.B[:n])
	r.B = r.B[n:]
	return s
}
