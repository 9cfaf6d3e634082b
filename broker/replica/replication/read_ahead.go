package replication

import (
	"math"
	"time"

	"millrace/engine"
)

// A catch-up connection reads one run at a time. So that it does not wait for the disk each time, other goroutines read
// the records that it will send next, and discard them: they only bring them into memory. Nothing that is sent depends on
// them.
const (
	aheadReads  = 16      // in flight for one lane
	aheadBytes  = 2 << 20 // of one read
	aheadAtOnce = 2       // reads that begin with one run
	// slowFlush is the age of the shard's oldest commit from which producers are taken to wait behind the reads.
	slowFlush = 2 * time.Millisecond
)

// readAhead is how far a stream's records have been read ahead.
type readAhead struct {
	end      int64 // offset at which the next read begins
	step     int64 // estimated offsets in aheadBytes; 0 before the first run
	inMemory bool  // the last run came from the ring
}

// sent updates the estimate after a run.
func (a *readAhead) sent(h *runHeader, inMemory bool) {
	const stepMax = 1 << 40 // offsets may have holes of any size
	a.step = int64(min(max(float64(h.end-h.start)/float64(h.length)*aheadBytes, 1), stepMax))
	a.inMemory = inMemory
}

// readAhead begins reads for the stream whose run is read now, and for those whose turn comes next.
func (s *Sender) readAhead(current *followerStream) {
	allowed := s.readsAllowed(current.p.Log().Shard().FlushAge())
	if allowed <= 0 {
		return
	}
	streams := s.upcoming(current)
	steps := int64(max(aheadReads/len(streams), 1))
	for _, o := range streams {
		a, l := &o.ahead, o.p.Log()
		if a.inMemory || a.step == 0 && o == current {
			continue
		}
		upTo := min(o.next+max(steps*a.step, 1), l.AppendedEnd()) // one read while there is no estimate
		for a.end = max(a.end, o.next); a.end < upTo; a.end += max(a.step, 1) {
			if allowed--; allowed < 0 {
				return
			}
			from := a.end
			s.reading.Add(1)
			s.n.o.RunBlocking(func() {
				defer s.reading.Add(-1)
				bringIn(l, from)
			})
		}
	}
}

// readsAllowed returns how many reads may begin now. While commits are slow only one is in flight, unless the follower
// loses ground.
func (s *Sender) readsAllowed(flushAge time.Duration) int {
	most := aheadReads
	if flushAge > slowFlush && s.pace.least == paceLeast {
		most = 1
	}
	return min(most-int(s.reading.Load()), aheadAtOnce)
}

// upcoming returns about aheadReads streams that send next, and last the current one, whose next turn follows theirs.
func (s *Sender) upcoming(current *followerStream) []*followerStream {
	var streams []*followerStream
	for _, w := range s.windows.list {
		for _, o := range w.ready.first(aheadReads/len(s.windows.list) + 1) {
			if o.home.Load() == s && o.state == flowing {
				streams = append(streams, o)
			}
		}
	}
	return append(streams, current)
}

// bringIn reads about aheadBytes from an offset on, and discards them. It blocks. An error is left to the read that
// needs the records.
func bringIn(l *engine.Log, from int64) {
	var spans []engine.Span
	for left := aheadBytes; left > aheadBytes/8; { // a read ends with its segment
		var info engine.ReadInfo
		spans, info, _ = l.Read(engine.ReadRequest{Offset: from, UpTo: math.MaxInt64, MaxBytes: left, MayBlock: true, Prefetch: true}, spans[:0])
		if len(spans) == 0 {
			return
		}
		release(spans)
		from, left = info.NextOffset, left-info.Bytes
	}
}
