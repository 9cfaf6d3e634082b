package engine

import (
	"runtime"
	"time"

	"millrace/engine/cadence"
	"millrace/engine/numa"
)

// warmAhead is how many of the next free slabs have their pages in memory.
const warmAhead = 2

// tendSlabs faults in the slabs that come next, until quit. Otherwise the first pass through the ring would fault on
// the thread that appends, which zeroes each slab there. It also grows and shrinks the cache, and does not wake while that is empty.
func (s *Shard) tendSlabs(quit <-chan struct{}) {
	if s.cpus != nil {
		runtime.LockOSThread() // where the kernel refuses Slab.Prefer, a page comes from the node of the thread that faults it in
		numa.Bind(s.cpus)
	}
	var look <-chan time.Time
	g := growth{limit: s.e.o.Cache.Bytes}
	for {
		select {
		case <-quit:
			return
		case <-look:
			if look = nil; s.shrinkCache() {
				look = cadence.After(spareLook)
			}
		case <-s.ring.cold:
			for b := s.nextCold(); b != nil; b = s.nextCold() {
				b.own.Populate()
			}
			for began := s.e.now(); g.due(began, s.stats.fromFiles.Load()) && s.growCache(); began = g.last {
				g.grew(s.ring.slabBytes, began, s.e.now())
				if look == nil {
					look = cadence.After(spareLook)
				}
			}
		}
	}
}

// nextCold takes the next slab to be warmed, nil when enough are warm.
func (s *Shard) nextCold() *slab {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := len(s.ring.free) - 1; i >= max(0, len(s.ring.free)-warmAhead); i-- {
		if b := s.ring.free[i]; !b.warm {
			b.warm = true
			return b
		}
	}
	return nil
}
