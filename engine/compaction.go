package engine

import (
	"sync/atomic"
	"time"

	"millrace/engine/internal/compact"
	"millrace/engine/internal/segments"
)

// CleanerOptions bound what compaction may use of the machine.
type CleanerOptions = compact.Limits

// NoHold is the offset for HoldDeletions that holds nothing back.
const NoHold = compact.NoHold

const (
	// A cleaning that frees several times its size must leave only 1/lastCompactionShare of the reserve, so that a full disk recovers.
	lastCompactionShare = 16
	// fullDiskRatio bounds min.cleanable.dirty.ratio while producers are refused, because no log gets dirtier then.
	fullDiskRatio = 0.05
)

// HoldDeletions keeps compaction from removing tombstones and transaction markers at or above an offset. Records that
// are read after the call keep their deletions. The hold is not stored.
func (l *Log) HoldDeletions(from int64) { l.clean.Hold(from) }

// DeletionsHeldFrom returns the offset that HoldDeletions was last given.
func (l *Log) DeletionsHeldFrom() int64 { return l.clean.Held() }

// PauseCompaction keeps compaction from changing the log until resume is called. It may block.
func (l *Log) PauseCompaction() (resume func()) {
	l.stable.Lock() // waits for a replacement of segments that is under way
	defer l.stable.Unlock()
	return l.clean.Pause()
}

func (e *Engine) cleanerOptions() compact.Options {
	return compact.Options{
		Logs:      e.compactedLogs,
		Cleanable: func(l compact.Log) bool { return e.TrustsClock() && l.(compactedLog).l.cleanable() },
		Limits:    func() compact.Limits { return e.o.Cleaner() },
		LastRoom: func(l compact.Log) int64 {
			return e.compactionSlack(l.(compactedLog).l) - e.o.DiskReserveBytes/lastCompactionShare
		},
		BatchBytes: e.CommitBatchBytes(),
		Now:        e.now,
		Stopped:    func() bool { return e.refusal() != nil },
		Warn:       e.warn,
		Fail:       e.fail,
	}
}

// compactedLogs returns the logs that may be cleaned now.
func (e *Engine) compactedLogs() (logs []compact.Log) {
	if !e.TrustsClock() {
		return nil
	}
	for _, l := range e.logsWhere((*Log).cleanable) {
		logs = append(logs, compactedLog{l})
	}
	return logs
}

func (l *Log) cleanable() bool {
	return l.hasRecords() && l.config().Compact && !l.tiered() && l.Quarantined() == "" && !l.clean.Paused()
}

// runCompaction starts workers whenever the backoff is over or the disk has become full, as many as CleanerOptions.Threads.
func (e *Engine) runCompaction(quit <-chan struct{}) {
	var running atomic.Int32
	wasFull := false
	for waited := time.Duration(0); ; {
		// At most a second, because the setting may change.
		nap := min(e.o.Cleaner().Backoff, time.Second)
		if !sleep(quit, nap) {
			return
		}
		o, full := e.o.Cleaner(), e.DiskFull()
		filled := full && !wasFull
		wasFull = full
		if waited += nap; waited < o.Backoff && !filled && !e.cleaner.IsSoon() {
			continue
		}
		waited = 0
		for range o.Threads - int(running.Load()) {
			running.Add(1)
			e.background(func(quit <-chan struct{}) {
				defer running.Add(-1)
				w := e.cleaner.NewWorker(func(d time.Duration) { sleep(quit, d) })
				for int(running.Load()) <= e.o.Cleaner().Threads && w.Step() {
				}
			})
		}
	}
}

// Compact cleans every log that is due now and that no background worker cleans. It blocks, and does not rest.
func (e *Engine) Compact() {
	for w := e.cleaner.NewWorker(nil); w.Step(); {
	}
}

// compactedLog implements compact.Log.
type compactedLog struct{ l *Log }

func (c compactedLog) Segments() *segments.List { return c.l.stable }
func (c compactedLog) State() *compact.State    { return &c.l.clean }
func (c compactedLog) StableEnd() int64         { return c.l.LastStableOffset(c.l.replicatedEnd()) }
func (c compactedLog) Room() int64              { return c.l.e.FreeBytes() - c.l.e.compactionSlack(c.l) }
func (c compactedLog) Settle()                  { c.l.settleStable() }
func (c compactedLog) AskForCheckpoint()        { c.l.askForCheckpoint() }

func (c compactedLog) Config() compact.Config {
	cfg := c.l.Config()
	if c.l.e.DiskFull() {
		cfg.MinCleanableRatio = min(cfg.MinCleanableRatio, fullDiskRatio)
	}
	return compact.Config{
		SegmentBytes: cfg.SegmentBytes, DeleteRetentionMillis: cfg.DeleteRetentionMillis, MinCleanableRatio: cfg.MinCleanableRatio,
		MinCompactionLagMillis: cfg.MinCompactionLagMillis, MaxCompactionLagMillis: cfg.MaxCompactionLagMillis, HorizonGraceMillis: cfg.HorizonGraceMillis,
	}
}

// SealAged also seals a segment that cannot wait (sealsEarly).
func (c compactedLog) SealAged(now time.Time) error {
	cfg := c.l.Config()
	cfg.RetentionMillis, cfg.RetentionBytes = -1, -1
	if cfg.MaxCompactionLagMillis > 0 {
		cfg.SegmentMillis = min(cfg.SegmentMillis, cfg.MaxCompactionLagMillis)
	}
	if c.l.e.sealsEarly(c.l) {
		cfg.SegmentMillis = 0
	}
	return c.l.sealExpired(now.UnixMilli(), &cfg)
}

func (c compactedLog) RingStart() int64 {
	c.l.mu.Lock()
	defer c.l.mu.Unlock()
	if live := c.l.tail.Live(); len(live) > 0 {
		return live[0].Base
	}
	return c.l.end
}

func (c compactedLog) Replaced(next int64, removed func(AbortedTxn) bool) {
	if removed != nil {
		c.l.mu.Lock()
		c.l.aborted.Remove(removed)
		c.l.mu.Unlock()
	}
	c.l.forgetBefore(next)
	c.l.s.eraser.purge.noteRemoval()
}
