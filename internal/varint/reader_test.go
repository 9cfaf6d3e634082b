package varint

import (
	"encoding/binary"
	"testing"
)

// FuzzReader reads values in an order that the input chooses. Whatever it holds, nothing panics, a value that is there reads as
// encoding/binary reads it, and after the first bad one all are zero.
func FuzzReader(f *testing.F) {
	f.Add([]byte{0, 1, 2, 3, 4, 5, 6}, binary.AppendUvarint(binary.AppendVarint(nil, -300), 1<<40))
	f.Add([]byte{6, 6}, append([]byte{3}, "abcdef"...))
	f.Fuzz(func(t *testing.T, order, b []byte) {
		r := Reader{B: b}
		for _, o := range order {
			before, bad := r.B, r.Bad
			zero := false
			switch o % 7 {
			case 0:
				zero = r.Byte() == 0
			case 1:
				v := r.Uint()
				if want, n := binary.Uvarint(before); n > 0 && v != want {
					t.Fatalf("%d, want %d", v, want)
				}
				zero = v == 0
			case 2:
				v := r.Int()
				if want, n := binary.Varint(before); n > 0 && v != want {
					t.Fatalf("%d, want %d", v, want)
				}
				zero = v == 0
			case 3:
				zero = r.Int32() == 0
			case 4:
				zero = r.Uint16() == 0
			case 5:
				var id [3]byte
				r.Fill(id[:])
				zero = id == [3]byte{}
			case 6:
				s := r.String(4)
				if len(s) > 4 {
					t.Fatalf("%q is longer than it may be", s)
				}
				zero = s == ""
			}
			if r.Bad && (!zero || len(r.B) > 0) || bad && !r.Bad || len(r.B) > len(before) {
				t.Fatalf("after value of kind %d: bad %t, %d bytes left of %d", o%7, r.Bad, len(r.B), len(before))
			}
		}
	})
}
