package engine

import (
	"fmt"
	"math"
	"time"

	"millrace/engine/internal/window"
	"millrace/internal/disabledrules"
)

// sweep is the flush of commits that were acknowledged before they were flushed (flush.messages above 1). It runs
// beside the groups, so that no append waits for this large flush. Driver only.
type sweep struct {
	id   uint64 // identifies its operation in the completion; 0: none is under way
	lsn  uint64 // the newest commit that it covers
	rows int    // of Shard.unflushed that it covers
	done bool   // the completion was taken
	err  error
}

const (
	// unflushedRowsMax is how many batches may wait before a sweep is due.
	unflushedRowsMax = 1 << 16
	// 1/unsweptShare of the ring is how many bytes may wait: unflushed batches cannot leave the ring.
	unsweptShare = 8
)

// keepUnflushed keeps a written row until a flush covers it.
func (s *Shard) keepUnflushed(r *rowRef, now int64) {
	s.flight.unflushed = append(s.flight.unflushed, *r)
	if s.flushSince.Load() == 0 {
		s.flushSince.Store(now)
	}
	cfg := r.log.config()
	limit := int64(math.MaxInt64) // for larger values of flush.ms: never
	if cfg.FlushMillis < math.MaxInt64/int64(time.Millisecond) {
		limit = cfg.FlushMillis * int64(time.Millisecond)
	}
	if old := s.flushLimit.Load(); old == 0 || limit < old {
		s.flushLimit.Store(limit)
	}
	r.log.unflushedMsgs += int64(r.msgs)
	if r.log.unflushedMsgs >= cfg.FlushMessages || len(s.flight.unflushed)-s.flight.sweep.rows >= unflushedRowsMax || s.flight.unswept >= s.e.o.RingBytes/unsweptShare {
		s.mu.Lock()
		s.commits.wantFlush = true
		s.mu.Unlock()
	}
}

// askFlush makes the driver flush what has been written.
func (s *Shard) askFlush() {
	s.mu.Lock()
	s.commits.wantFlush = true
	s.mu.Unlock()
	s.kick()
}

// beginSweep submits a flush of all that is written, if one is due and none is under way.
func (s *Shard) beginSweep() {
	if s.flight.sweep.id != 0 {
		return
	}
	s.mu.Lock()
	want := s.commits.wantFlush
	s.commits.wantFlush = false
	s.mu.Unlock()
	if !want || len(s.flight.unflushed) == 0 {
		return
	}
	s.flight.groupID++
	s.flight.sweep = sweep{id: s.flight.groupID, lsn: s.writtenLSN.Load(), rows: len(s.flight.unflushed)}
	s.resetSweepCounts()
	s.flushSince.Store(s.e.now().UnixNano()) // of rows still to come
	s.flushLimit.Store(math.MaxInt64)        // keepUnflushed lowers it to their flush.ms
	s.stats.flushes.Add(1)
	s.e.o.onWindow(window.WALFlush)
	if err := s.queue.Fsync(s.wal.Current().Disk(), s.flight.sweep.id); err != nil {
		s.e.fail(fmt.Errorf("engine: WAL %s: %w", s.wal.Current().Name(), err))
		return
	}
	s.submitQueue()
}

// resetSweepCounts resets the counts that make a sweep due. A flush, done or under way, covers all that they counted.
func (s *Shard) resetSweepCounts() {
	for i := range s.flight.unflushed {
		s.flight.unflushed[i].log.unflushedMsgs = 0
	}
	s.flight.unswept = 0
}

// endSweep moves the ends of the logs whose records a completed sweep has flushed.
func (s *Shard) endSweep() {
	if !s.flight.sweep.done {
		return
	}
	if s.flight.sweep.err != nil {
		s.e.fail(fmt.Errorf("engine: WAL %s: %w", s.wal.Current().Name(), s.flight.sweep.err))
		return
	}
	if disabledrules.SweepAll {
		s.flight.sweep.lsn, s.flight.sweep.rows = s.writtenLSN.Load(), len(s.flight.unflushed)
	}
	if s.flight.sweep.lsn > s.durableLSN.Load() {
		s.durableLSN.Store(s.flight.sweep.lsn)
		s.flight.walDirty = s.writtenLSN.Load() > s.flight.sweep.lsn
	}
	notify := s.rowsFlushed(s.flight.notify[:0], s.flight.sweep.rows)
	s.flight.sweep = sweep{}
	s.notifyObservers(notify)
	s.e.o.OnCommit(s)
}

// rowsFlushed removes the oldest n unflushed rows, which are flushed now, and moves the ends of their logs.
func (s *Shard) rowsFlushed(notify []*Log, n int) []*Log {
	for i := range n {
		notify = s.advanceLog(notify, &s.flight.unflushed[i], true)
	}
	left := copy(s.flight.unflushed, s.flight.unflushed[n:])
	clear(s.flight.unflushed[left:])
	s.flight.unflushed = s.flight.unflushed[:left]
	if left == 0 {
		s.flushSince.Store(0)
		s.flushLimit.Store(0)
	}
	return notify
}
