package batch

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// TestSkimmedRecordIsTheParsedOne changes up to two bytes of valid records.
func TestSkimmedRecordIsTheParsedOne(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	fields := [][]byte{nil, {}, {1}, make([]byte, 70)}
	for range 20_000 {
		b := NewBuilder(0, 0)
		b.Append(0, fields[rng.IntN(4)], fields[rng.IntN(4)], slices.Repeat([]RecordHeader{{Key: "h", Value: fields[rng.IntN(3)]}}, rng.IntN(3)))
		raw, changes := b.Build()[HeaderSize:], rng.IntN(3)
		for range changes {
			raw[rng.IntN(len(raw))] = byte(rng.IntN(8) | rng.IntN(2)<<7)
		}
		var got Record
		size := skimRecord(raw, &got)
		if want, n, what := parseRecord(raw); (size > 0 || changes == 0) && (what != "" || size != n || !reflect.DeepEqual(got, want)) {
			t.Fatalf("%x: %d bytes with %+v, want %d with %+v %s", raw, size, got, n, want, what)
		}
	}
}
