package engine

import (
	"errors"
	"io/fs"
	"sync/atomic"
	"time"

	"millrace/engine/disk"
	"millrace/engine/internal/segments"
)

// Retention deletes whole segments, and a partition below segment.bytes has only one. So the first pass after a limit was lowered moves
// the log start into a segment, as a client's deletion does, and the purge frees the space (purge.go).

// loweredLimits is what a log still has to do because its retention was lowered.
type loweredLimits struct {
	purges        atomic.Bool // retention has deleted nothing since
	bySize, byAge atomic.Bool // the limit has not been applied within a segment yet
}

// noteLowered compares the retention of two settings. A log that was only compacted has had no limits.
func (l *Log) noteLowered(was, is *LogConfig) {
	lower := func(was, is int64, had bool) bool { return is >= 0 && (!had || was < 0 || is < was) }
	had := was.Delete || !was.Compact || !is.Delete
	bySize, byAge := lower(was.RetentionBytes, is.RetentionBytes, had), lower(was.RetentionMillis, is.RetentionMillis, had)
	if bySize {
		l.lowered.bySize.Store(true)
	}
	if byAge {
		l.lowered.byAge.Store(true)
	}
	if bySize || byAge {
		l.lowered.purges.Store(true)
		l.e.purges.lowering.asked.Add(1)
	}
}

// assumeLowered treats all limits as lowered. It serves an opening on a full disk, whose operator may have lowered them meanwhile.
func (e *Engine) assumeLowered() {
	for _, l := range e.Logs() {
		l.lowered.bySize.Store(true)
		l.lowered.byAge.Store(true)
	}
}

// applyLowered deletes the records beyond a lowered limit that whole segments have left. It leaves out retention.ms unless byAge is set.
func (l *Log) applyLowered(now int64, byAge bool) error {
	var errSize, errAge error
	if l.lowered.bySize.Swap(false) { // before the settings are read, which may be lowered again
		limit := l.config().RetentionBytes
		errSize = l.cutHead(&l.lowered.bySize, &LogConfig{RetentionBytes: limit, RetentionMillis: -1}, func() (int64, error) { return l.startBySize(limit) })
	}
	if byAge && l.lowered.byAge.Swap(false) {
		limit := l.config().RetentionMillis
		errAge = l.cutHead(&l.lowered.byAge, &LogConfig{RetentionBytes: -1, RetentionMillis: limit}, func() (int64, error) { return l.startByAge(now, limit) })
	}
	return errors.Join(errSize, errAge)
}

// cutHead moves the log start to the offset that find returns for a limit, or 0 if the limit keeps all. It sets due if the next pass
// must try again.
func (l *Log) cutHead(due *atomic.Bool, limit *LogConfig, find func() (int64, error)) error {
	wanted, err := find()
	from, start := l.logStart.Load(), min(wanted, l.durableEnd.Load(), l.highWater.Load())
	switch {
	case disk.NoSpace(err), errors.Is(err, fs.ErrNotExist), wanted > from && start <= from:
		due.Store(true)
		return nil
	case err != nil, wanted == 0:
		return err
	case start <= from: // the leader was first, and its records may still take space here
		return l.e.purging([]*Log{l}, true, func() error { return nil })
	}
	if err = l.DeleteRecords(start); err == nil {
		l.reportDeletion(from, start, limit)
	}
	return err
}

// startBySize returns the offset of the last batch from which on the log has at least so many bytes, or 0 if that is its first one.
func (l *Log) startBySize(limit int64) (int64, error) {
	if limit < 0 || l.SizeBytes() <= limit {
		return 0, nil
	}
	m := l.s.moves.spareMovers.Get().(*mover)
	err := m.moveLog(l) // only segments count below, so that no batch counts twice
	if l.s.moves.spareMovers.Put(m); err != nil {
		if !disk.NoSpace(err) {
			l.e.fail(err)
		}
		return 0, err
	}
	var head segments.Info
	var excess int64
	first := int64(-1)
	l.stable.Visit(func(g segments.Info, _, rest int64) bool {
		if first < 0 {
			first = g.Base
		}
		head, excess = g, rest-limit
		return excess >= g.Bytes
	})
	if head.Segment == nil || excess < 0 {
		return 0, nil
	}
	start, err := head.OffsetAtByte(excess)
	if err != nil || start <= first {
		return 0, l.stable.Report(head.Base, head.Next, err)
	}
	return start, nil
}

// startByAge returns the offset of the first record that is not older than a limit, or 0 if that is the first one on the disk. Records
// without a timestamp have no age of their own, so young ones keep their whole segment.
func (l *Log) startByAge(now, limit int64) (int64, error) {
	if limit < 0 {
		return 0, nil
	}
	l.mu.Lock()
	unstamped := l.arrived.unstamped
	l.mu.Unlock()
	from := l.logStart.Load()
	head := l.stable.Locate(from)
	if !head.Sealed {
		head.Unstamped = max(head.Unstamped, unstamped)
	}
	if head.Unstamped > 0 && now-head.Unstamped <= limit {
		return 0, nil
	}
	start, _, _, ok, err := l.firstSince(max(now-limit, 0), from)
	if head.Sealed {
		start = min(start, head.Next)
	}
	if err != nil || !ok || start <= l.oldestHeld() {
		return 0, err
	}
	return start, nil
}

// lowering makes sure that the records which a lowered retention deletes are purged, although minutes and a restart may lie between the
// change and the next pass of retention. Settings are not stored here, so a new process cannot compare them with the earlier ones.
type lowering struct {
	// asked counts the changes that have lowered a retention, and applied those that a whole pass has followed. A purge counts as pending
	// in between, so meta tells the next process.
	asked, applied atomic.Uint64
	inherited      bool        // the last process has left a purge pending; not changed after Open
	passed         atomic.Bool // this process has made a whole pass
}

func (w *lowering) pending() bool { return w.asked.Load() != w.applied.Load() }

// awayError is the precision of RecoveryReport.Away.
const awayError = 15 * time.Minute

// mayBeLowered reports whether a lowered retention may be the reason for a new log start. A retention that was lowered while no process
// ran shows in segments that the last process would have deleted with it.
func (l *Log) mayBeLowered(start int64) bool {
	e, from := l.e, l.logStart.Load()
	if l.lowered.purges.Load() || e.purges.lowering.passed.Load() {
		return l.lowered.purges.Load()
	}
	lastPass, cfg := e.opened.Add(-e.report.Away-awayError-e.o.RetentionInterval), l.config()
	return e.purges.lowering.inherited || l.retainedFrom(lastPass.UnixMilli(), cfg.withLimits(-1, cfg.RetentionMillis, true), from, start) > from
}
