package ring

import "testing"

func TestTailIndexFindsEveryOffset(t *testing.T) {
	const first, records = 3, 3
	var index Tail
	for n := range 200 {
		for offset := range first + (n+2)*records {
			if got, want := index.Find(int64(offset)), min(offset/records, n)-1; got != want {
				t.Fatalf("offset %d among %d batches: entry %d, want %d", offset, n, got, want)
			}
		}
		index.Push(int64(first+n*records), 0, 0, nil, 0, 0)
	}
}

func TestForgettingASlabStopsAtTheNextOneButNotAtALargeBatch(t *testing.T) {
	evicted, large, next := new(Slab), &Slab{first: 7}, new(Slab)
	var tail Tail
	// The entry without a slab must not be reached: a ring of gigabytes has millions behind the evicted slab.
	for _, b := range []*Slab{new(Slab), evicted, large, evicted, next, nil} {
		tail.Push(0, 0, 0, b, 0, 0)
	}
	tail.MarkMoved(tail.Len())
	if tail.Forget(evicted); tail.Len() != 2 || tail.Live()[0].slab != next {
		t.Errorf("%d entries are left, want 2", tail.Len())
	}
}
