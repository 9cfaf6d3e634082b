package engine

import (
	"slices"
	"sync/atomic"

	"millrace/engine/batch"
	"millrace/engine/disk"
)

// ring is the slabs of a shard. Shard.mu guards it; slabBytes, cold and the length of all do not change after recovery.
type ring struct {
	slabBytes int
	all       []*slab
	cold      chan struct{} // wakes tendSlabs: slabs that are needed soon have no pages
	cache     slabCache

	filling *slab // takes the next commits
	free    []*slab
	used    []*slab // oldest first; filling is the last
	begun   uint64  // slab.serial of filling
}

// allocate gives an empty ring its slabs.
func (r *ring) allocate(bytes int64, slabBytes int) (err error) {
	r.slabBytes, r.cold = slabBytes, make(chan struct{}, 1)
	r.all, err = newSlabs(bytes, slabBytes)
	r.free = slices.Clone(r.all)
	slices.Reverse(r.free)
	return err
}

// next makes a free slab the one that takes the next commits.
func (r *ring) next(now int64) bool {
	if len(r.free) == 0 {
		return false
	}
	if r.filling != nil {
		r.filling.busy.Add(-1)
	}
	b := r.free[len(r.free)-1]
	r.free = r.free[:len(r.free)-1]
	b.used, b.batches, b.kept = 0, 0, b.kept[:0]
	r.begun++
	b.serial, b.since = r.begun, now
	b.warm = true // if it has no pages yet, the commits bring them
	if n := len(r.free); n > 0 && !r.free[n-1].warm || r.wantsSpare() {
		select {
		case r.cold <- struct{}{}:
		default:
		}
	}
	b.busy.Store(1)
	b.pins.Store(0)
	r.used = append(r.used, b)
	r.filling = b
	return true
}

// freeWanted is how many slabs should be free.
func (r *ring) freeWanted() int { return max(2, len(r.all)/8) }

// takeVictims takes the oldest clean slabs out of the ring, as far as too few are free. It returns the slabs that must be evicted
// for that. short reports that they are not enough.
func (r *ring) takeVictims() (victims []*slab, short bool) {
	want := r.freeWanted()
	if len(r.free) >= want {
		return nil, false
	}
	r.used = slices.DeleteFunc(r.used, func(b *slab) bool {
		if len(r.free)+len(victims) >= want || b == r.filling || b.busy.Load() > 0 {
			return false
		}
		if next := r.exchange(b); next != nil {
			b = next
		} else if !b.pins.CompareAndSwap(0, -1) {
			return false
		}
		victims = append(victims, b)
		return true
	})
	return victims, len(r.free)+len(victims) < want
}

// slab is one piece of a shard's ring. Commits are built in it and written from it. They stay there for readers of the
// tail until the slab is evicted.
//
//	free -> filling -> full, busy > 0 -> clean (busy == 0) -> perhaps cached (ring_cache.go) -> evicted = free
//
// Without Shard.mu, threads other than the driver may use only busy and pins.
type slab struct {
	mem []byte
	own *disk.Slab
	fin int // index in ring.all

	used    int // bytes given to commits; guarded by Shard.mu
	batches int // guarded by Shard.mu
	// serial counts the slabs that the ring has begun. It does not change while a tail index has an entry here. It is 0 for the
	// memory of one batch, which may lie between any entries.
	serial uint64
	since  int64 // when the slab was begun, unix nanoseconds; guarded by Shard.mu
	warm   bool  // its pages exist, or soon will; guarded by Shard.mu

	// busy counts why the engine itself needs the bytes: one while the slab is being filled, one for each commit that
	// is not done, one for each batch that is not in its segment yet.
	busy atomic.Int32
	// pins counts spans that readers hold; -1 while the slab is free. A reader may pin only while it holds the mutex of
	// a log whose tail index has an entry here.
	pins atomic.Int32

	// logs are those whose tail indexes may have entries here. Guarded by Shard.mu.
	logs []*Log

	// kept says where its commits lie in kept files. Guarded by Shard.mu.
	kept []keptRun

	// first is 0, unless the slab is outside the ring and holds one large batch (large.go). It is then the LSN of the oldest commit
	// that may hold a part of the batch.
	first uint64
}

// forget removes a slab that was taken out of use from the tail indexes. Shard.mu must not be held.
func (b *slab) forget() {
	for _, l := range b.logs {
		l.forgetSlab(b)
	}
	clear(b.logs)
	b.logs = b.logs[:0]
}

// pin takes a reference for a span. It fails when the slab is being evicted.
func (b *slab) pin() bool {
	for {
		n := b.pins.Load()
		if n < 0 {
			return false
		}
		if b.pins.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Release gives a span's reference back. It implements Releaser.
func (b *slab) Release() {
	if b.pins.Add(-1) < 0 {
		panic("BUG: span released twice")
	}
}

// newSlabs allocates the ring of a shard.
func newSlabs(ringBytes int64, slabBytes int) ([]*slab, error) {
	slabs := make([]*slab, 0, ringBytes/int64(slabBytes))
	for i := range int(ringBytes / int64(slabBytes)) {
		own, err := disk.NewSlab(slabBytes)
		if err != nil {
			freeSlabs(slabs)
			return nil, err
		}
		b := &slab{mem: own.Bytes(), own: own, fin: i}
		b.pins.Store(-1)
		slabs = append(slabs, b)
	}
	return slabs, nil
}

func freeSlabs(slabs []*slab) {
	for _, b := range slabs {
		b.own.Free()
	}
}

// tailEntry locates one batch of a log in the ring.
type tailEntry struct {
	base int64
	seq  uint64 // record number within the log
	lsn  uint64 // of its commit; of a large batch the one with the closing record, or unplaced
	slab *slab
	pos  uint32
	size uint32
}

// oldest is the LSN from which on the WAL holds the batch.
func (e *tailEntry) oldest() uint64 {
	if e.slab.first != 0 {
		return e.slab.first
	}
	return e.lsn
}

// next is the offset after the batch.
func (e *tailEntry) next() int64 {
	return e.base + int64(batch.PeekLastOffsetDelta(e.slab.mem[e.pos:e.pos+e.size])) + 1
}

// tailIndex is the queue of a log's batches that are in the ring, in offset order. Entries before moved are also in a
// segment or its tail block. Not safe for concurrent use.
type tailIndex struct {
	entries []tailEntry // live ones start at head
	head    int
	moved   int // absolute index into entries
}

func (t *tailIndex) len() int { return len(t.entries) - t.head }

func (t *tailIndex) at(i int) *tailEntry { return &t.entries[t.head+i] }

// live returns the entries, oldest first.
func (t *tailIndex) live() []tailEntry { return t.entries[t.head:] }

// unmoved returns the entries that are not in the segment yet.
func (t *tailIndex) unmoved() []tailEntry { return t.entries[t.moved:] }

func (t *tailIndex) push(e tailEntry) { t.entries = append(t.entries, e) }

// extend adds an empty entry, which the caller must fill.
func (t *tailIndex) extend() *tailEntry {
	t.entries = append(t.entries, tailEntry{})
	return &t.entries[len(t.entries)-1]
}

// dropFront removes the first n live entries; all must have been moved.
func (t *tailIndex) dropFront(n int) {
	t.head += n
	if t.head > t.moved {
		panic("BUG: batch evicted before it was moved to its segment")
	}
	switch {
	case t.head == len(t.entries):
		if cap(t.entries) > 64 {
			t.entries = nil // an idle log keeps no memory
		}
		t.entries = t.entries[:0]
		t.head, t.moved = 0, 0
	case t.head > 64 && t.head > len(t.entries)/2:
		n := copy(t.entries, t.entries[t.head:])
		clear(t.entries[n:])
		t.entries = t.entries[:n]
		t.moved -= t.head
		t.head = 0
	}
}

// cutFrom removes the live entries from index n on and calls drop for each that had not been moved.
func (t *tailIndex) cutFrom(n int, drop func(*tailEntry)) {
	for i := t.head + n; i < len(t.entries); i++ {
		if i >= t.moved {
			drop(&t.entries[i])
		}
	}
	clear(t.entries[t.head+n:])
	t.entries = t.entries[:t.head+n]
	t.moved = min(t.moved, len(t.entries))
}

// find returns the index of the last live entry with base <= offset, or -1. It searches from the end in growing steps, because most
// readers want the newest entries, and the others are not in the CPU's cache.
func (t *tailIndex) find(offset int64) int {
	live := t.live()
	lo, hi := len(live), len(live)
	for step := 4; lo > 0 && live[lo-1].base > offset; step *= 4 {
		lo, hi = max(lo-step, 0), lo-1
	}
	for lo < hi {
		mid := int(uint(lo+hi) / 2)
		if live[mid].base <= offset {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1
}
