package engine

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"millrace/engine/internal/ring"
	"millrace/internal/testkit/testseed"
)

// simCache is what the simulation has for the cache and its readers.
type simCache struct {
	rng   *rand.Rand // of its own, so that these choices do not shift the faults of a seed
	spare int64
	hits  int // reads whose first span lay in the cache

	// A slow consumer pins one slab while the simulation goes on. slow is what it has still to send, and sent a copy of that.
	mayPin     bool // only sim.run ends such a read before the engine
	pinned     *ring.Slab
	slow, sent []byte
}

// chooseCache gives three of four seeds a cache.
func (s *sim) chooseCache() {
	c := &s.cache
	c.rng, c.spare = rand.New(rand.NewPCG(s.seed, 0x6361636865)), 1<<30
	s.o.ReadMemory = NewReadMemory([]int64{0, 32 << 10, 64 << 10, 512 << 10}[s.seed/6%4], 0, nil)
	s.o.Cache = CacheOptions{
		Bytes: []int64{0, 80 << 10, 200 << 10, 1 << 20}[c.rng.IntN(4)],
		Spare: func() int64 { return c.spare },
		Idle:  func() bool { return c.rng.IntN(8) > 0 },
	}
}

// stepCache lets the machine's memory come and go, and the cache follow.
func (s *sim) stepCache() {
	c := &s.cache
	switch n := c.rng.IntN(100); {
	case n < 1:
		c.spare = -c.rng.Int64N(100 << 10)
	case n < 10:
		c.spare = 1 << 30
	case n < 13:
		s.endSlowRead()
	case n < 50:
		s.e.shards[c.rng.IntN(len(s.e.shards))].stepCache()
	}
}

// readSlowly may keep the first span of a read, as a consumer does whose socket is full.
func (s *sim) readSlowly(spans []Span) {
	if len(spans) == 0 {
		return
	}
	c := &s.cache
	b, ok := spans[0].Owner.(*ring.Slab)
	if !ok || b.IsLarge() {
		return
	}
	if slices.ContainsFunc(s.e.shards, func(sh *Shard) bool { return slices.Contains(sh.ring.Slabs()[sh.ring.Len():], b) }) {
		c.hits++
	}
	if c.mayPin && c.pinned == nil && b.Pin() {
		c.pinned, c.slow, c.sent = b, spans[0].Mem, slices.Clone(spans[0].Mem)
	}
}

func (s *sim) endSlowRead() {
	c := &s.cache
	if c.pinned == nil {
		return
	}
	if !bytes.Equal(c.slow, c.sent) {
		s.fatal("the bytes of a pinned span have changed")
	}
	c.pinned.Release()
	c.pinned = nil
}

// checkPins ends the last read, and fails if a slab is still pinned. Such a slab would never be used again.
func (s *sim) checkPins() {
	s.endFetch()
	s.endSlowRead()
	for _, sh := range s.e.shards {
		for _, b := range sh.ring.Slabs() {
			if pins := b.Pins(); pins > 0 {
				s.fatal("shard %d: a slab keeps %d pins, although all spans are released", sh.id, pins)
			}
		}
	}
}

func TestSimulationEffects(t *testing.T) {
	testseed.CompareEffects(t, 200, func(seed uint64) uint64 {
		s := newSim(t, seed)
		s.run(6, 150)
		return s.disk.EffectHash()
	})
}
