package engine

import (
	"runtime"
	"time"

	"millrace/engine/internal/ring"
	"millrace/engine/numa"
	"millrace/internal/cadence"
)

// CacheOptions say how much memory may hold records that have left the ring.
type CacheOptions struct {
	// Bytes is the limit for each shard, including the index of the batches. 0 means no cache.
	Bytes int64
	// Spare returns how many more bytes the process may take now. A negative number asks for that much back. It must
	// respect limits of mappings too, because the runtime ends a process whose heap cannot grow. It may block briefly.
	Spare func() int64
	// Idle reports whether the machine has CPU time to fault in new pages. It may block briefly.
	Idle func() bool
}

// growMargin is how many slabs must stay spare after one is added, so that the cache does not grow and shrink in turn.
const growMargin = 8

// growCache adds a spare slab if one is needed and the machine has room. It reports whether it has.
func (s *Shard) growCache() bool {
	s.mu.Lock()
	wanted := s.ring.WantsSpare()
	s.mu.Unlock()
	if o := &s.e.o.Cache; !wanted || !o.Idle() || o.Spare() < int64((1+growMargin)*s.ring.SlabBytes()) {
		return false
	}
	b, err := ring.NewFree(s.ring.SlabBytes())
	if err != nil {
		return false // the cache stays as it is
	}
	if s.cpus != nil {
		b.Memory().Prefer(s.node)
	}
	b.Memory().Populate()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ring.AddSpare(b)
	return true
}

// shrinkCache gives memory back while the machine is short of it, or the cache is beyond its limits. It reports whether the cache
// still holds any.
func (s *Shard) shrinkCache() (holds bool) {
	const atOnce = 16 // slabs between two looks at the machine, which other shards and processes relieve too
	for {
		short := -s.e.o.Cache.Spare()
		for range atOnce {
			var b *ring.Slab
			if b, holds = s.takeFromCache(short > 0); b == nil {
				return holds
			}
			b.Forget()
			b.Memory().Free()
			short -= int64(s.ring.SlabBytes())
		}
	}
}

// takeFromCache takes a slab out of use if memory is short or the cache is too large.
func (s *Shard) takeFromCache(short bool) (b *ring.Slab, holds bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ring.TakeFromCache(short)
}

// tendSlabs faults in the slabs that come next, until quit. Otherwise the first pass through the ring would fault on
// the thread that appends, which zeroes each slab there. It also grows and shrinks the cache, and does not wake while that is empty.
func (s *Shard) tendSlabs(quit <-chan struct{}) {
	if s.cpus != nil {
		runtime.LockOSThread() // where the kernel refuses Slab.Prefer, a page comes from the node of the thread that faults it in
		numa.Bind(s.cpus)
	}
	var look <-chan time.Time
	g := ring.NewGrowth(s.e.o.Cache.Bytes)
	for {
		select {
		case <-quit:
			return
		case <-look:
			if look = nil; s.shrinkCache() {
				look = cadence.After(ring.SpareLook)
			}
		case <-s.ring.Cold():
			for b := s.nextCold(); b != nil; b = s.nextCold() {
				b.Memory().Populate()
			}
			for began := s.e.now(); g.Due(began, s.stats.fromFiles.Load()) && s.growCache(); {
				ended := s.e.now()
				g.Grew(s.ring.SlabBytes(), began, ended)
				began = ended
				if look == nil {
					look = cadence.After(ring.SpareLook)
				}
			}
		}
	}
}

// nextCold takes the next slab to be warmed, nil when enough are warm.
func (s *Shard) nextCold() *ring.Slab {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ring.NextCold()
}
