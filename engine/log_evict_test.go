package engine

import "testing"

func TestForgettingASlabStopsAtTheNextOneButNotAtALargeBatch(t *testing.T) {
	evicted, large, next := new(slab), &slab{first: 7}, new(slab)
	l := &Log{s: new(Shard)}
	// The entry without a slab must not be reached: a ring of gigabytes has millions behind the evicted slab.
	for _, b := range []*slab{new(slab), evicted, large, evicted, next, nil} {
		l.tail.push(tailEntry{slab: b})
	}
	l.tail.moved = l.tail.len()
	if l.forgetSlab(evicted); l.tail.len() != 2 || l.tail.at(0).slab != next {
		t.Errorf("%d entries are left, want 2", l.tail.len())
	}
}
