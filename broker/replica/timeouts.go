package replica

import (
	"sync"
	"sync/atomic"
)

// expiry is the state of Set.Expire. The timeout of a request with acks=all runs only while one of the replicas that it waits for
// stores nothing at all. Otherwise its records are in a queue that moves, perhaps behind those of other partitions, and a retry
// would only add a duplicate at its end.
type expiry struct {
	wasLeased, wasCutOff atomic.Bool // at the last Expire
	expectsLease         func() bool // Options.ExpectsLease
	followers            sync.Map    // *storing, by broker id
}

// storing says when a follower has last stored records of any partition that this broker leads.
type storing struct {
	since atomic.Bool  // it has stored some since the last Expire
	at    atomic.Int64 // the last Expire that found since set
}

// of returns the state of a follower.
func (e *expiry) of(id int32) *storing {
	s, ok := e.followers.Load(id)
	if !ok {
		s, _ = e.followers.LoadOrStore(id, new(storing))
	}
	return s.(*storing)
}

// stored notes that a follower has stored further records.
func (e *expiry) stored(id int32) {
	if s := e.of(id); !s.since.Load() { // most calls only read the shared line
		s.since.Store(true)
	}
}

// look dates what stored has noted.
func (e *expiry) look(now int64) {
	e.followers.Range(func(_, v any) bool {
		if s := v.(*storing); s.since.Swap(false) {
			s.at.Store(now)
		}
		return true
	})
}

// progress returns the last time at which all replicas that a partition waits for were storing records. A broker that expects its
// lease back lets producers wait through the outage. p.mu must be held, and p must lead.
func (e *expiry) progress(p *Partition, now int64, outage bool) int64 {
	if outage {
		return now
	}
	at, end := now-int64(p.log.Shard().FlushAge()), p.log.AppendedEnd()
	for _, id := range p.lead.Followers() {
		if p.lead.InMaximalISR(id) && p.lead.Follower(id).Stored() < end {
			at = min(at, e.of(id).at.Load())
		}
	}
	return at
}
