package engine

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/internal/segments"
)

// retentionTick is the longest interval between two applications of retention.bytes. A fast producer fills a disk within minutes.
const retentionTick = 30 * time.Second

// Retention is also applied when 1/retentionShare of the free space has been written since the last time, and at least
// retentionBytesMin or 1/retentionShare of a smaller disk's size. That is checked every retentionLook. A full disk gets a pass at the
// next look, and then at every fullDiskLooks.
const (
	retentionShare    = 16
	retentionBytesMin = 1 << 30
	retentionLook     = time.Second
	fullDiskLooks     = 3
)

// runRetention applies retention.ms every Options.RetentionInterval, and everything else every retentionTick. Both come
// earlier while the disk fills fast.
func (e *Engine) runRetention(quit <-chan struct{}) {
	interval := min(retentionTick, e.o.RetentionInterval)
	tick, look := time.NewTicker(interval), time.NewTicker(retentionLook) // wake a thread; what it does then has its time from Options.Now
	defer tick.Stop()
	defer look.Stop()
	var passed time.Duration
	if e.purges.lowering.inherited && e.agesEarly() {
		passed = e.o.RetentionInterval // the first pass precedes the end of the resumed purge
	}
	var written int64 // at the last pass that did all that an early one does
	for looks, fullLooks := 0, 0; ; {
		select {
		case <-quit:
			return
		case <-look.C:
			if looks++; looks%giveWayLooks == 0 {
				e.giveWay()
			}
			if fullLooks++; !e.DiskFull() {
				fullLooks = 0
			} else if looks == 1 {
				e.assumeLowered()
			}
			if fullLooks%fullDiskLooks == 1 || e.retentionIsUrgent(written) {
				written = e.written()
				e.applyRetention(e.agesEarly())
			}
		case <-tick.C:
			passed += interval
			due := passed >= e.o.RetentionInterval
			if due {
				passed, written = 0, e.written()
			}
			e.applyRetention(due)
		}
	}
}

// written returns the bytes that the WALs have taken since the start.
func (e *Engine) written() (bytes int64) {
	for _, s := range e.shards {
		bytes += int64(s.stats.walBytes.Load())
	}
	return bytes
}

// retentionIsUrgent reports whether so much was written since an earlier result of written that retention should not wait.
func (e *Engine) retentionIsUrgent(before int64) bool {
	n := e.written() - before
	return n >= min(retentionBytesMin, e.diskBytes.Load()/retentionShare) && n >= e.FreeBytes()/retentionShare
}

// agesEarly reports whether an early pass applies retention.ms too. It does not if an operator has chosen an interval
// above Kafka's default, which is a way to put deletions off.
func (e *Engine) agesEarly() bool { return e.o.RetentionInterval <= 5*time.Minute }

// ApplyRetention deletes what retention.bytes and retention.ms no longer keep, and forgets producers that have been
// silent for too long. On a filling disk it drops local copies of uploaded records. It blocks.
func (e *Engine) ApplyRetention() {
	e.applyRetention(true)
	e.giveWay()
}

// applyRetention applies the retention of all logs. It leaves out retention.ms if byAge is false.
func (e *Engine) applyRetention(byAge bool) {
	now, trusted := e.now(), e.TrustsClock()
	if trusted {
		if err := e.noteClock(now); err != nil && !disk.NoSpace(err) {
			e.fail(err)
			return
		}
	}
	logs, lowerings := e.Logs(), e.purges.lowering.asked.Load()
	e.expireProducers(logs, now.UnixMilli(), trusted)
	for _, l := range logs {
		if e.refusal() != nil {
			return
		}
		storeArrivals(l, now.UnixMilli())
		e.warnOfRetention(l, l.applyRetention(now.UnixMilli(), trusted, byAge))
	}
	if trusted && byAge {
		e.purges.lowering.applied.Store(lowerings)
		e.purges.lowering.passed.Store(true)
	}
}

// warnOfRetention reports a failed deletion, unless the log or the directory has ended.
func (e *Engine) warnOfRetention(l *Log, err error) {
	if err != nil && !errors.Is(err, ErrDropped) && e.refusal() == nil {
		e.o.Warn("retention of %s: %v", l, err)
	}
}

// applyRetention deletes by size, and by age if byAge is set. Without a trusted clock no record is too old.
func (l *Log) applyRetention(now int64, trusted, byAge bool) error {
	cfg := l.config()
	switch {
	case l.Quarantined() != "":
		return nil
	case l.tiered():
		return l.applyLocalRetention(now, trusted && byAge)
	case !cfg.Delete:
		return nil
	}
	if err := l.deleteSegments(now, cfg.withLimits(cfg.RetentionBytes, cfg.RetentionMillis, trusted && byAge)); err != nil {
		return err
	}
	return l.applyLowered(now, trusted && byAge)
}

// deleteSegments deletes the segments that some limits do not keep.
func (l *Log) deleteSegments(now int64, cfg *LogConfig) error {
	if err := l.sealExpired(now, cfg); err != nil && !disk.NoSpace(err) { // deleting older segments makes room
		return err
	}
	from, start := l.logStart.Load(), l.retainedFrom(now, cfg, 0, math.MaxInt64)
	if start <= from {
		return nil
	}
	cause := *cfg // keeps the limits that delete something
	bySize := l.retainedFrom(now, cfg.withLimits(cfg.RetentionBytes, -1, true), 0, math.MaxInt64)
	if bySize <= from {
		cause.RetentionBytes = -1
	} else if bySize >= start {
		cause.RetentionMillis = -1
	}
	err := l.SetLogStart(start)
	if err == nil {
		l.reportDeletion(from, start, &cause)
	}
	return err
}

// reportDeletion tells Options.OnRetention that the limits of cause have deleted some records.
func (l *Log) reportDeletion(from, to int64, cause *LogConfig) {
	if l.e.o.OnRetention != nil {
		l.e.o.OnRetention(Deletion{Topic: l.topic, Partition: l.partition, From: from, To: to, Cause: cause.Retention()})
	}
}

// Deletion says that the records of a partition with the offsets [From, To) have been deleted, and why.
type Deletion struct {
	Topic     string
	Partition int32
	From, To  int64
	Cause     string
}

// Retention names the limits of the total retention as topic settings, for messages.
func (c *LogConfig) Retention() string {
	var limits []string
	if c.RetentionMillis >= 0 {
		limits = append(limits, fmt.Sprint("retention.ms=", c.RetentionMillis))
	}
	if c.RetentionBytes >= 0 {
		limits = append(limits, fmt.Sprint("retention.bytes=", c.RetentionBytes))
	}
	return strings.Join(limits, " or ")
}

// withLimits returns a copy with another retention. Without byAge no record is too old, unless none is kept.
func (c LogConfig) withLimits(bytes, millis int64, byAge bool) *LogConfig {
	if c.RetentionBytes, c.RetentionMillis = bytes, millis; !byAge && millis > 0 {
		c.RetentionMillis = -1
	}
	return &c
}

// expired reports whether every record of a segment is older than retention.ms, or retention.bytes is 0. ended is when the
// following segment began, or else this one.
func (c *LogConfig) expired(g *segments.Info, ended, now int64) bool {
	if c.RetentionMillis < 0 || c.RetentionBytes == 0 {
		return c.RetentionBytes == 0
	}
	return now-c.ageFrom(now, g.Newest(), ended) > c.RetentionMillis
}

// retainedFrom is the start that retention asks for, at least from. It deletes whole sealed segments that end above from
// and not above upTo, oldest first, if they are flushed here and acknowledged by all in-sync replicas.
func (l *Log) retainedFrom(now int64, cfg *LogConfig, from, upTo int64) int64 {
	l.mu.Lock()
	unmoved := l.unmoved
	l.mu.Unlock()
	start := from
	settled := min(l.durableEnd.Load(), l.highWater.Load(), upTo)
	v := l.stable.Visit(func(g segments.Info, ended, rest int64) bool {
		tooMuch := cfg.RetentionBytes >= 0 && unmoved+rest-g.Bytes >= cfg.RetentionBytes
		if g.Next > from && (!g.Sealed || g.Next > settled || !tooMuch && !cfg.expired(&g, ended, now)) {
			return false
		}
		start = max(start, g.Next)
		return true
	})
	return max(start, v.Start)
}

// sealExpired seals an active segment that has outlived retention.ms or segment.ms, so that it can be deleted or
// compacted without waiting for the next append. Batches that are only in the ring are moved to segments by the same
// rules, or when they are more than one segment holds.
func (l *Log) sealExpired(now int64, cfg *LogConfig) error {
	st := l.stable
	g := st.Active()
	l.mu.Lock()
	due := g.Bytes > 0 && (cfg.expired(&g, g.Created, now) || l.arrived.hasAged(now, g.Created, cfg.SegmentMillis))
	since, unmoved := now, l.tail.Unmoved()
	if len(unmoved) > 0 {
		since = l.arrived.of(&unmoved[0])
	}
	tooMuch := l.unmoved > 0 && g.Bytes+l.unmoved > cfg.SegmentBytes
	tooOld := l.unmoved > 0 && (l.arrived.hasAged(now, since, cfg.SegmentMillis) || l.ringExpired(now, cfg))
	l.mu.Unlock()
	if !due && !tooMuch && !tooOld {
		return nil
	}
	st.Lock()
	defer st.Unlock()
	if st.Dropped || st.Active().Segment != g.Segment {
		return nil
	}
	m := l.s.moves.spareMovers.Get().(*mover)
	defer l.s.moves.spareMovers.Put(m)
	var err error
	if due {
		err = m.out.Seal(l.stable)
	}
	if err == nil && (tooMuch || tooOld) {
		err = m.moveLocked(l, l.s.durableLSN.Load())
	}
	if err == nil && tooOld {
		err = m.out.Seal(l.stable)
	}
	l.stable.SetCheckpointDue()
	if err != nil && !disk.NoSpace(err) {
		l.e.fail(err)
	}
	return err
}

// ringExpired is like expired, for the batches that are only in the ring. mu must be held.
func (l *Log) ringExpired(now int64, cfg *LogConfig) bool {
	if cfg.RetentionMillis < 0 || cfg.RetentionBytes == 0 {
		return cfg.RetentionBytes == 0
	}
	for _, e := range slices.Backward(l.tail.Unmoved()) {
		newest := max(cfg.ageFrom(now, batch.PeekMaxTimestamp(e.Bytes()), l.arrived.waiting), l.arrived.unstamped)
		if now-newest <= cfg.RetentionMillis {
			return false
		}
	}
	return true
}
