package engine

import (
	"sync/atomic"
	"time"
)

// commitTimes sums up the times of a shard's commit groups. Only the driver writes it.
type commitTimes struct {
	groups    atomic.Uint64
	sum, busy atomic.Int64 // nanoseconds
	lastEnd   int64        // unix nanoseconds
}

// note counts a group. Groups end in the order in which they began.
func (t *commitTimes) note(began, now int64) {
	t.sum.Add(max(now-began, 0))
	t.busy.Add(max(now-max(began, t.lastEnd), 0))
	t.groups.Add(1)
	t.lastEnd = now
}

// Work is what a shard has asked of its device since it was opened.
type Work struct {
	// Groups and GroupTime are as in ShardStats. Busy is the time in which at least one of those groups was in flight.
	Groups          uint64
	GroupTime, Busy time.Duration
	// WALBytes and SegmentBytes were written by this shard. OtherBytes is Load.Others, which the shards of a device share.
	WALBytes, SegmentBytes, OtherBytes uint64
	// DeviceRate is the estimate of the bytes a second that the WAL's device can serve, or 0 if there is none.
	DeviceRate int64
}

// WorkOf returns the counters of a shard. Unlike Engine.Stats it takes no lock.
func WorkOf(s *Shard) Work {
	t, load := &s.stats.times, s.Load()
	w := Work{
		Groups: t.groups.Load(), GroupTime: time.Duration(t.sum.Load()), Busy: time.Duration(t.busy.Load()),
		WALBytes: s.stats.walBytes.Load(), SegmentBytes: s.stats.segmentWrites.Bytes.Load(), OtherBytes: load.Others,
	}
	if load.Model != nil {
		w.DeviceRate = load.Model.Rate()
	}
	return w
}

// Probe makes an idle shard write and flush a commit without records, so that Work shows the time of a commit. It does not block, and must
// not be called once Close has begun.
func Probe(s *Shard) {
	if s.e.failure() == nil && !s.e.DiskFull() && s.mark() {
		s.kick()
	}
}
