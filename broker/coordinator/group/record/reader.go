package record

import (
	"errors"
	"fmt"

	"millrace/broker/protocol/wire"
)

// ErrCorrupt means that a record's key or value cannot be decoded.
var ErrCorrupt = errors.New("group: corrupt record")

// StringBytesMax is the longest string with an int16 length.
const StringBytesMax = 1<<15 - 1

// Reader reads the fields of a record. After a failed read it remains failed. An invalid null and a string that is too
// long are errors.
type Reader struct {
	wire.Reader
	Flexible bool // compact lengths and tagged fields
	refused  bool
}

// NewReader returns a Reader of b. The results of its methods do not refer to b.
func NewReader(b []byte) Reader { return Reader{Reader: wire.NewReader(b)} }

// Require makes the reader fail if ok is false.
func (r *Reader) Require(ok bool) { r.refused = r.refused || !ok }

// Failed reports whether a read has failed.
func (r *Reader) Failed() bool { return r.refused || r.Err() != nil }

// Done returns an error if a read has failed or bytes are left.
func (r *Reader) Done(what string) error {
	switch {
	case r.Failed():
		return fmt.Errorf("%w: %s is cut or has a bad length", ErrCorrupt, what)
	case r.Left() > 0:
		return fmt.Errorf("%w: %s has %d bytes too many", ErrCorrupt, what, r.Left())
	}
	return nil
}

// Text reads a string that must not be null.
func (r *Reader) Text() string {
	s, ok := r.String(r.Flexible)
	r.Require(ok && len(s) <= StringBytesMax)
	return string(s)
}

// NullableText reads a string.
func (r *Reader) NullableText() *string {
	b, ok := r.String(r.Flexible)
	if !ok {
		return nil
	}
	r.Require(len(b) <= StringBytesMax)
	s := string(b)
	return &s
}

// OptionalText reads a string for which null and the empty string mean the same.
func (r *Reader) OptionalText() string {
	if s := r.NullableText(); s != nil {
		return *s
	}
	return ""
}

// Blob reads bytes that must not be null.
func (r *Reader) Blob() []byte {
	b, ok := r.Bytes(r.Flexible)
	r.Require(ok)
	return append([]byte(nil), b...)
}

// ArrayLen reads the length of an array whose elements take at least one byte each.
func (r *Reader) ArrayLen() int {
	n := 0
	if r.Flexible {
		n = int(r.Uvarint()) - 1
	} else {
		n = int(r.Int32())
	}
	if n < 0 || n > r.Left() {
		r.Require(false)
		return 0
	}
	return n
}

// Int32s reads an array of int32.
func (r *Reader) Int32s() []int32 {
	n := r.ArrayLen()
	if n > r.Left()/4 {
		r.Require(false)
		return nil
	}
	list := make([]int32, n)
	for i := range list {
		list[i] = r.Int32()
	}
	return list
}

// Texts reads an array of strings.
func (r *Reader) Texts() []string {
	list := make([]string, r.ArrayLen())
	for i := range list {
		list[i] = r.Text()
	}
	return list
}
