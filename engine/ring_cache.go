package engine

import (
	"slices"
	"time"
	"unsafe"

	"millrace/engine/disk"
)

// The cache keeps clean slabs in memory that the machine has to spare, so that consumers which lag do not read the disk. The ring
// exchanges each slab that it would evict for a new one, or for the oldest of the cache. So the ring keeps its size, and the mover, the WAL
// and recovery do not know of the cache.
//
//	new slab --> spare --> ring --> cached --> ring again, or unmapped
//
// Only appends fill it, so a consumer of old records evicts nothing. One goroutine (tendSlabs) maps, faults in and unmaps the slabs.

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

const (
	// sparesAhead is how many slabs wait with their pages for the ring.
	sparesAhead = 4
	// spareLook is the time between two calls of CacheOptions.Spare while the cache holds memory.
	spareLook = 200 * time.Millisecond
	// growMargin is how many slabs must stay spare after one is added, so that the cache does not grow and shrink in turn.
	growMargin = 8
	// entryBytes is the heap for one cached batch. An index may have twice the room that it needs.
	entryBytes = 2 * int64(unsafe.Sizeof(tailEntry{}))
	// depthMax bounds the cached batches of an average log. An append now and then copies its log's whole index.
	depthMax = 1 << 19
)

// slabCache is the cache of one shard. Shard.mu guards it.
type slabCache struct {
	limit  int64
	spares []*slab
	slabs  []*slab // in the order in which they left the ring
	bytes  int64   // of slabs and their indexes
	depth  int
}

func (b *slab) cost() (bytes int64, depth int) {
	return int64(len(b.mem)) + int64(b.batches)*entryBytes, b.batches / max(len(b.logs), 1)
}

func (c *slabCache) add(b *slab) {
	bytes, depth := b.cost()
	c.slabs, c.bytes, c.depth = append(c.slabs, b), c.bytes+bytes, c.depth+depth
}

// takeOldest takes the oldest slab that no reader pins out of use, or returns nil.
func (c *slabCache) takeOldest() *slab {
	for i, b := range c.slabs {
		if b.pins.CompareAndSwap(0, -1) {
			copy(c.slabs[1:], c.slabs[:i])
			c.slabs[0], c.slabs = nil, c.slabs[1:]
			bytes, depth := b.cost()
			c.bytes, c.depth = c.bytes-bytes, c.depth-depth
			return b
		}
	}
	return nil
}

// fits reports whether the cache stays within its limits with some more slabs.
func (c *slabCache) fits(more, slabBytes int) bool {
	return c.bytes+int64((len(c.spares)+more)*slabBytes) <= c.limit && c.depth <= depthMax
}

// exchange moves a clean slab of the ring into the cache, and returns the one that takes its place, or nil if there is none. That one
// is out of use, and must be evicted.
func (r *ring) exchange(b *slab) (next *slab) {
	c := &r.cache
	switch n := len(c.spares); {
	case len(b.mem) != r.slabBytes: // recovery has made it for one commit
		return nil
	case n > 0:
		next, c.spares = c.spares[n-1], c.spares[:n-1]
	default:
		if next = c.takeOldest(); next == nil {
			return nil
		}
	}
	next.fin, r.all[b.fin] = b.fin, next
	c.add(b)
	return next
}

// wantsSpare reports whether the ring will soon evict a slab for which the cache has room.
func (r *ring) wantsSpare() bool {
	return len(r.free) <= r.freeWanted()+sparesAhead && len(r.cache.spares) < sparesAhead && r.cache.fits(1, r.slabBytes)
}

// growCache adds a spare slab if one is needed and the machine has room. It reports whether it has.
func (s *Shard) growCache() bool {
	s.mu.Lock()
	wanted := s.ring.wantsSpare()
	s.mu.Unlock()
	if o := &s.e.o.Cache; !wanted || !o.Idle() || o.Spare() < int64((1+growMargin)*s.ring.slabBytes) {
		return false
	}
	own, err := disk.NewSlab(s.ring.slabBytes)
	if err != nil {
		return false // the cache stays as it is
	}
	if s.cpus != nil {
		own.Prefer(s.node)
	}
	own.Populate()
	b := &slab{mem: own.Bytes(), own: own, warm: true}
	b.pins.Store(-1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ring.cache.spares = append(s.ring.cache.spares, b)
	return true
}

// shrinkCache gives memory back while the machine is short of it, or the cache is beyond its limits. It reports whether the cache
// still holds any.
func (s *Shard) shrinkCache() (holds bool) {
	const atOnce = 16 // slabs between two looks at the machine, which other shards and processes relieve too
	for {
		short := -s.e.o.Cache.Spare()
		for range atOnce {
			var b *slab
			if b, holds = s.takeFromCache(short > 0); b == nil {
				return holds
			}
			b.forget()
			b.own.Free()
			short -= int64(s.ring.slabBytes)
		}
	}
}

// takeFromCache takes a slab out of use if memory is short or the cache is too large.
func (s *Shard) takeFromCache(short bool) (b *slab, holds bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &s.ring.cache
	switch n := len(c.spares); {
	case !short && c.fits(0, s.ring.slabBytes):
	case n > 0:
		b, c.spares = c.spares[n-1], slices.Delete(c.spares, n-1, n)
	default:
		b = c.takeOldest()
	}
	return b, len(c.slabs)+len(c.spares) > 0
}

// heldSince returns when the oldest records in the ring and the cache arrived, in Unix nanoseconds, or 0. Shard.mu must be held.
func (r *ring) heldSince() int64 {
	switch {
	case len(r.cache.slabs) > 0:
		return r.cache.slabs[0].since
	case len(r.used) > 0:
		return r.used[0].since
	}
	return 0
}
