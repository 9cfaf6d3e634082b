package engine

import (
	"time"

	"millrace/engine/batch"
	"millrace/engine/internal/ring"
	"millrace/engine/internal/segments"
)

// segment.ms and max.compaction.lag.ms count from the arrival of a segment's first batch. The log knows that time only for batches that
// this process took as they were produced. For those that recovery has replayed, or that were copied from another replica or directory
// later, the records' timestamps stand in for it, as they always do in Kafka.
//
// Retention and min.compaction.lag.ms count from the arrival only for batches without a timestamp, and must never count from too
// early. So a replayed or copied batch of that kind arrives anew, as it does in Kafka when a replica writes its file.

// A copy counts as ended after 1/copyPauseParts of a segment's greatest age without a batch, or after copyPauseMax.
const (
	copyPauseParts = 8
	copyPauseMax   = 5 * time.Minute
)

// A crash makes a batch without a timestamp younger by at most 1/arrivalParts of the age that the log's rules ask for, and the downtime.
const arrivalParts = 16

// arrivals is what a log knows about the age of the batches in its ring. Log.mu guards it.
type arrivals struct {
	waiting      int64 // since when there are batches that no segment has, unix milliseconds
	inheritedEnd int64 // batches below this offset had arrived elsewhere, or in an earlier process
	copiedAt     int64 // when the newest of those came from another log, unix milliseconds
	unstamped    int64 // when the newest batch without a timestamp came, unix milliseconds
	storedAt     int64 // when storeArrivals last asked for a checkpoint, unix milliseconds
}

// of returns when a batch that no segment has was first appended, at the latest.
func (a *arrivals) of(e *ring.Entry) int64 {
	if e.Base < a.inheritedEnd {
		if t := batch.PeekMaxTimestamp(e.Bytes()); t > 0 {
			return min(t, a.waiting)
		}
	}
	return a.waiting
}

// copies notes that the batches below end have been in another log for some time.
func (a *arrivals) copies(end int64, now time.Time) {
	a.inheritedEnd, a.copiedAt = end, now.UnixMilli()
}

// hasAged reports whether a segment that began at since has reached an age. It is false during a copy of old records, which would
// otherwise get a segment at every look.
func (a *arrivals) hasAged(now, since, millis int64) bool {
	return segments.Passed(now, since) >= millis && segments.Passed(now, a.copiedAt) >= min(millis/copyPauseParts, copyPauseMax.Milliseconds())
}

// storeArrivals asks for a checkpoint now and then while batches without timestamps come. The WAL has no time for them, and a quiet
// log may stay there for days.
func storeArrivals(l *Log, now int64) {
	cfg := l.config()
	age := max(cfg.RetentionMillis, cfg.LocalRetentionMillis, cfg.MinCompactionLagMillis)
	l.mu.Lock()
	a := &l.arrived
	due := age > 0 && a.unstamped > 0 && a.unstamped >= a.storedAt && now-a.storedAt >= age/arrivalParts
	if due {
		a.storedAt = now
	}
	l.mu.Unlock()
	if due {
		l.askForCheckpoint()
	}
}
