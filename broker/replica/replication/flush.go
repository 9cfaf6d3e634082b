package replication

import (
	"slices"
	"sync/atomic"
	"time"

	"millrace/engine"
)

// bell tells the driver of one shard that a connection has events of that shard's partitions for which its writer was
// not woken. Each pair of shard and connection has its own, so that drivers share no cache line here.
type bell struct {
	rung   atomic.Bool
	outlet *atomic.Pointer[outlet] // of the connection's state machine; it holds nil without a Replication
}

// newBell adds a bell to a shard. Node.mu must be held.
func (s *shard) newBell(o *atomic.Pointer[outlet]) *bell {
	b := &bell{outlet: o}
	bells := append(slices.Clone(s.allBells()), b)
	s.bells.Store(&bells)
	return b
}

// removeBell removes a bell from a shard. Node.mu must be held.
func (s *shard) removeBell(b *bell) {
	bells := slices.DeleteFunc(slices.Clone(s.allBells()), func(other *bell) bool { return other == b })
	s.bells.Store(&bells)
}

func (s *shard) allBells() []*bell {
	if bells := s.bells.Load(); bells != nil {
		return *bells
	}
	return nil
}

// Flush sends what quiet calls of Appended, and calls of Stored, have reported for the partitions of a shard. It does
// not block. The shard's driver must call it at the end of each turn and after each commit.
func (r *Replication) Flush(of *engine.Shard) {
	s := r.knownShard(of)
	if s == nil {
		return
	}
	var now time.Time
	for _, b := range s.allBells() {
		if !b.rung.Load() || !b.rung.Swap(false) {
			continue
		}
		if now.IsZero() {
			now = r.o.Now()
		}
		if o := b.outlet.Load(); o != nil {
			o.flush(now)
		}
	}
}
