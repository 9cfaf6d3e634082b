package replica

import (
	"slices"
	"time"

	"millrace/engine"
)

const (
	// A plan has one partition for each planBytesEach of its bytes, and at least planPartitionsMin. Further ones would cost their
	// look-up, and get no batch.
	planBytesEach, planPartitionsMin = 16 << 10, 16
	// aheadMin is what a plan reads ahead for a small response, if the memory has room.
	aheadMin = 4 << 20
)

// ReadPlan loads what one response takes from kept WAL files, for all its partitions together. The zero value is empty. One goroutine
// uses it: first Add for each partition, then Load, the reads, and Release.
type ReadPlan struct {
	// Crowded is that of engine.ReadRequest.
	Crowded bool

	shards       []shardPlan
	count        int
	bytes, ahead int
}

// shardPlan has the reads of one shard, which has kept files of its own.
type shardPlan struct {
	log    *engine.Log
	reads  []engine.WantedRead
	ends   []*int64
	loaded engine.LoadedReads
}

// Add adds a read of a response that may have maxBytes. It reports false if the read takes nothing from kept files. Otherwise Load sets
// end to the offset up to which the read must go, with engine.ReadRequest.Planned. The first partitions are the surest to get records.
func (r *ReadPlan) Add(p *Partition, q engine.ReadRequest, maxBytes int, end *int64) bool {
	log := p.Log()
	if known := p.damage.Load(); known != nil {
		var err error
		if q.UpTo, err = endBeforeDamage(*known, q.Offset, q.UpTo); err != nil {
			return false
		}
	}
	w, ok := log.WantKept(q)
	if !ok {
		return false
	}
	if r.count++; r.count == 1 {
		room := log.Shard().KeptRoom()
		if r.bytes = min(room, maxBytes); !r.Crowded {
			r.ahead = min(room, max(maxBytes, aheadMin))
		}
	}
	i := slices.IndexFunc(r.shards, func(s shardPlan) bool { return s.log.Shard() == log.Shard() })
	if i < 0 {
		i, r.shards = len(r.shards), append(r.shards, shardPlan{log: log})
	}
	s := &r.shards[i]
	s.reads, s.ends = append(s.reads, w), append(s.ends, end)
	return true
}

// Full reports whether the response has no room for further partitions.
func (r *ReadPlan) Full() bool { return r.count >= max(r.bytes/planBytesEach, planPartitionsMin) }

// Load reads from the disks, and returns for how long it has waited in favour of commits. It leaves errors to the reads.
func (r *ReadPlan) Load() (held time.Duration) {
	for i := range r.shards {
		s := &r.shards[i]
		s.loaded = s.log.Shard().LoadKept(s.reads, r.bytes*len(s.reads)/r.count, r.ahead*len(s.reads)/r.count)
		for n, end := range s.ends {
			*end = s.reads[n].UpTo
		}
		held += s.loaded.Held
	}
	return held
}

// Release ends the plan. The spans of its reads stay valid.
func (r *ReadPlan) Release() {
	for i := range r.shards {
		r.shards[i].loaded.Release()
	}
}
