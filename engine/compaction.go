package engine

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/format"
)

// Compaction keeps the newest record of each key (cleanup.policy=compact), by Kafka's rules:
//
//	segments   | 0     clean     | 900  clean | 1500   dirty   | 2100  dirty  | 2700 active
//	             cleaned before ----------------^ dirty offset                ^ what may be cleaned ends here
//
//	1. the keys of the dirty part, each with its newest offset, go into a bounded map
//	2. all segments from the first one on are filtered by the map: a record is removed when the
//	   map has a newer one of its key, when it is a tombstone whose delete horizon has passed, when
//	   it has no key, or when its transaction was aborted
//	3. neighbours that have become small are joined; a segment that loses nothing is not touched
//
// Offsets never change: a batch keeps its base and last offset. Some batches keep their header when they lose all records: a
// segment's last one, each leader epoch's first, each producer's newest, and traces (compaction_deletions.go). A tombstone, or the marker of an empty transaction,
// stays for delete.retention.ms after the first compaction that met it, which writes the delete horizon into its batch (KIP-534).
//
// Only sealed segments below the high watermark and the last stable offset are cleaned. An active segment is sealed for that after
// segment.ms or max.compaction.lag.ms. A new file under a new generation replaces the cleaned segments: it is written and flushed
// with its folder, then swapped into the stable state. The old files are deleted when the next checkpoint names the new one and
// their last reader is done. After a crash before that checkpoint the old files still count.
//
// Records are read and written as a stream, whatever their uncompressed size is. A batch that cannot be decoded stays as it is,
// and so do the tombstones and markers behind it. One with a wrong CRC stops the compaction of its log.

// compactionRetry is how long a log is left alone after its compaction has failed.
const compactionRetry = 5 * time.Minute

// compactionWarnPause is the least time between two warnings that a log keeps records that are due for removal.
const compactionWarnPause = time.Hour

// compactionFlushWait is how long it is left alone if a round is about to flush its segments. That is less than the
// second after which compaction looks again.
const compactionFlushWait = 500 * time.Millisecond

// compactor cleans one log after the other. Not safe for concurrent use.
type compactor struct {
	e    *Engine
	quit <-chan struct{}

	gentle bool      // rests now and then, see compaction_pace.go
	bytes  int       // read and written since the last rest
	rested time.Time // end of the last rest
}

// cleaning is what the compactors of an engine share.
type cleaning struct {
	sync.Mutex           // guards Log.clean, too
	paid       time.Time // until then the bytes so far use up CleanerOptions.BytesPerSecond
	soon       bool      // a log waits only for the flush of its newest segments
}

// cleanState is the state of a log's compaction. Guarded by Engine.cleaning.
type cleanState struct {
	busy     bool // a compactor cleans the log
	recalled bool // upTo was read from the log's files
	upTo     cleanPoint
	retryAt  time.Time
	warnAt   time.Time // see cleanJob.warn

	hold   atomic.Int64 // NoHold less the offset of HoldDeletions; needs no lock
	copied atomic.Bool  // see HoldForCopy; needs no lock
}

// cleanPoint is the offset up to which a log has been cleaned. It holds as long as the segment that ended there is part
// of the log and has not been cut. After a restart it comes from the index of the newest segment that compaction wrote;
// later segments, which lost nothing then, count as dirty once more.
type cleanPoint struct {
	offset     int64
	generation uint64
	trace      int64 // base offset of a trace of removed deletions below offset; 0 if none is known
}

var (
	errCompactionStopped  = errors.New("engine: compaction was stopped")
	errCompactionConflict = errors.New("engine: the log changed under compaction")
	errCompactionEarly    = errors.New("engine: the segments to clean are not flushed yet")
)

func newCompactor(e *Engine, quit <-chan struct{}) *compactor {
	return &compactor{e: e, quit: quit}
}

// runCompaction starts compactors whenever the backoff is over, as many as CleanerOptions.Threads.
func (e *Engine) runCompaction(quit <-chan struct{}) {
	var running atomic.Int32
	for waited := time.Duration(0); ; {
		// At most a second, because the setting may change.
		nap := min(e.o.Cleaner().Backoff, time.Second)
		if !sleep(quit, nap) {
			return
		}
		o := e.o.Cleaner()
		if waited += nap; waited < o.Backoff && !e.cleaning.isSoon() {
			continue
		}
		waited = 0
		for range o.Threads - int(running.Load()) {
			running.Add(1)
			e.background(func(quit <-chan struct{}) {
				defer running.Add(-1)
				c := newCompactor(e, quit)
				c.gentle = true
				for int(running.Load()) <= e.o.Cleaner().Threads && c.step() {
				}
			})
		}
	}
}

// isSoon reports, once, that a log may be cleaned before the backoff is over.
func (c *cleaning) isSoon() bool {
	c.Lock()
	defer c.Unlock()
	soon := c.soon
	c.soon = false
	return soon
}

// Compact cleans every log that is due now and that no background compactor cleans. It blocks, and does not rest.
func (e *Engine) Compact() {
	c := newCompactor(e, e.quit)
	for c.step() {
	}
}

func (c *compactor) stopped() bool {
	select {
	case <-c.quit:
		return true
	default:
		return c.e.failed.Load() != nil || c.e.closing.Load()
	}
}

// step cleans the log that needs it most. It returns false if none is due.
func (c *compactor) step() bool {
	if c.stopped() || !c.e.TrustsClock() {
		return false
	}
	j := c.next(c.e.now())
	if j == nil {
		return false
	}
	c.rested = c.e.now()
	wait := c.clean(j)
	c.e.cleaning.Lock()
	defer c.e.cleaning.Unlock()
	j.l.clean.busy, j.l.clean.retryAt = false, c.e.now().Add(wait)
	return true
}

// next returns the job for the log that needs it most, or nil.
func (c *compactor) next(now time.Time) *cleanJob {
	c.e.cleaning.Lock()
	defer c.e.cleaning.Unlock()
	var worst *cleanJob
	for _, l := range c.e.Logs() {
		if !l.config().Compact || l.tiered() || l.Quarantined() != "" || l.clean.busy || now.Before(l.clean.retryAt) {
			continue
		}
		if err := c.sealAged(l, now); err != nil {
			return nil
		}
		j := c.prepare(l, now)
		if j != nil && j.plan.due && !l.clean.recalled {
			l.clean.recalled, l.clean.upTo = true, j.lastCleanPoint()
			j = c.prepare(l, now)
		}
		if j != nil && j.plan.due && (worst == nil || j.plan.ratio() > worst.plan.ratio()) {
			worst = j
		}
	}
	if worst != nil {
		worst.l.clean.busy = true
	}
	return worst
}

// sealAged seals an active segment that is old enough to be cleaned, or that cannot wait (sealsEarly).
func (c *compactor) sealAged(l *Log, now time.Time) error {
	cfg := l.Config()
	cfg.RetentionMillis, cfg.RetentionBytes = -1, -1
	if cfg.MaxCompactionLagMillis > 0 {
		cfg.SegmentMillis = min(cfg.SegmentMillis, cfg.MaxCompactionLagMillis)
	}
	if c.e.sealsEarly(l) {
		cfg.SegmentMillis = 0
	}
	return l.sealExpired(now.UnixMilli(), &cfg)
}

// clean runs a job and handles its error. It returns how long to leave the log alone.
func (c *compactor) clean(j *cleanJob) time.Duration {
	err := j.run()
	var damage *CorruptionError
	switch {
	case err == nil, errors.Is(err, errCompactionStopped):
		return 0
	case errors.Is(err, errCompactionEarly):
		c.e.cleaning.Lock()
		defer c.e.cleaning.Unlock()
		c.e.cleaning.soon = true
		return compactionFlushWait
	case errors.Is(err, errCompactionConflict), errors.Is(err, fs.ErrNotExist):
		// The log was truncated or dropped, or retention deleted segments. The next pass plans with what is there then.
		return c.e.o.Cleaner().Backoff
	case noSpace(err), errors.Is(err, errCompactionRoom):
		c.e.o.Warn("compaction of %s waits for disk space: %v", j.l, err)
	case errors.As(err, &damage):
		c.e.o.Warn("compaction of %s stopped at damage: %v", j.l, err)
	case errors.Is(err, format.ErrScan):
		c.e.o.Warn("compaction of %s: %v", j.l, err)
	default:
		// A failed write or flush of this directory.
		c.e.fail(err)
	}
	return compactionRetry
}
