package replica

import (
	"slices"
	"time"
)

// Takeover is what one image has made this broker lead.
type Takeover struct {
	Began      time.Time // of the Apply
	Partitions []*Partition
}

// LastTakeover returns the Takeover of the last Apply. It blocks while an image is applied.
func (s *Set) LastTakeover() Takeover {
	s.applying.Lock()
	defer s.applying.Unlock()
	return Takeover{s.takeover.Began, slices.Clip(s.takeover.Partitions)}
}

// AwaitsFollowers reports whether this broker leads the partition, and an in-sync follower has acknowledged nothing in this
// leader epoch. No record can be committed until then.
func (p *Partition) AwaitsFollowers() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state == leading && p.lead.LeastStoredInSync() < 0
}
