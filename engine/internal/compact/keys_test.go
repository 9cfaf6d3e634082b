package compact

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"millrace/internal/testkit/testseed"

	"pgregory.net/rapid"
)

func TestKeyMapAgreesWithAMap(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		first := rapid.Int64Range(0, math.MaxInt64/2).Draw(t, "first")
		m, err := newKeyOffsets(rapid.Int64Range(0, 5000).Draw(t, "records"), keySlotBytes*rapid.Int64Range(0, 5000).Draw(t, "slots"))
		if err != nil {
			t.Fatal(err)
		}
		defer m.free()
		room := m.room
		twin, noted := make(map[string]int64), make(map[int64][]byte)
		rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		for offset := first; offset < first+5000; offset++ {
			key := fmt.Appendf(nil, "%d", rng.IntN(4000))
			_, known := twin[string(key)]
			fits := known || len(twin) < room
			if (m.putAll([]hashedKey{{m.hash(key), offset}}) == 1) != fits {
				t.Fatalf("key %s, the %dth of %d: fits is %v", key, len(twin)+1, room, !fits)
			}
			if fits {
				twin[string(key)], noted[offset] = offset, key
			}
		}
		from := first + rapid.Int64Range(-10, 5000).Draw(t, "from")
		to, replaced := from+rapid.Int64Range(0, 100).Draw(t, "offsets"), 0
		for offset, key := range noted {
			want := twin[string(key)] > offset
			if m.hasNewer(key, offset) != want {
				t.Fatalf("key %s at %d has a newer record: %v", key, offset, !want)
			}
			if want && from <= offset && offset < min(to, first+8*int64(len(m.replaced))) {
				replaced++
			}
		}
		if got := m.countReplaced(from, to); got != replaced {
			t.Fatalf("%d records from %d to %d are replaced, want %d", got, from, to, replaced)
		}
		for i := range 4000 {
			key := fmt.Appendf(nil, "%d", i)
			want, ok := twin[string(key)]
			if !ok {
				want = -1
			}
			if got := m.get(key); got != want {
				t.Fatalf("key %s is at %d, want %d", key, got, want)
			}
		}
		if far := first + math.MaxUint32; m.put(m.hash([]byte("far")), far) {
			t.Fatalf("offset %d fits, from %d on", far, first)
		}
	})
}
