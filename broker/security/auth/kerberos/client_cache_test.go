package kerberos

import (
	"slices"
	"testing"
)

// cacheWith returns a ticket cache with one credential, which claims a number of addresses and has none.
func cacheWith(addresses ...byte) []byte {
	principal := []byte("\x00\x00\x00\x01" + "\x00\x00\x00\x01" + "\x00\x00\x00\x01R" + "\x00\x00\x00\x01a")
	key := []byte("\x00\x12" + "\x00\x00\x00\x01k")
	return slices.Concat([]byte{5, 4, 0, 0}, principal, principal, principal, key, make([]byte, 21), addresses, make([]byte, 12))
}

func TestACacheWithCountsBeyondItsEndIsNotRead(t *testing.T) {
	whole := cacheWith(0, 0, 0, 0)
	if !isWholeCache(whole) {
		t.Error("a whole cache is refused")
	}
	for name, b := range map[string][]byte{"empty": nil, "cut": whole[:len(whole)-1], "two billion addresses": cacheWith(0x7f, 0xff, 0xff, 0xff)} {
		if isWholeCache(b) {
			t.Errorf("%s: it is accepted", name)
		}
	}
}

func FuzzIsWholeCache(f *testing.F) {
	f.Add(cacheWith(0, 0, 0, 0))
	f.Fuzz(func(t *testing.T, b []byte) {
		if isWholeCache(b) && isWholeCache(b[:len(b)-1]) {
			t.Error("a cache without its last byte is accepted")
		}
	})
}
