package engine

import (
	"sync/atomic"
	"time"
)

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
	if l.lowered.Load() || e.purges.lowering.passed.Load() {
		return l.lowered.Load()
	}
	lastPass, cfg := e.opened.Add(-e.report.Away-awayError-e.o.RetentionInterval), l.config()
	return e.purges.lowering.inherited || l.retainedFrom(lastPass.UnixMilli(), cfg.withLimits(-1, cfg.RetentionMillis, true), from, start) > from
}
