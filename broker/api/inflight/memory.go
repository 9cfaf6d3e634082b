package inflight

import (
	"maps"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"millrace/broker/protocol/errcode"
	"millrace/engine/batch"
)

const (
	// keptFor is the least time for which a refusal is kept. It must exceed the age of the batches that the client sent before
	// it got the error.
	keptFor = 30 * time.Second
	// entriesMax limits each map of a Memory.
	entriesMax = 1000
	// tidyPause keeps a full Memory from being searched for each refused batch.
	tidyPause = 10 * time.Millisecond
	// tryAgain is the error for a batch that cannot get the error of an earlier one. All clients retry it, without asking for metadata.
	tryAgain = errcode.NotEnoughReplicas
)

// Key names one producer in one partition.
type Key struct {
	Topic     string // empty if the request's version has ids instead
	TopicID   [16]byte
	Partition int32
	Producer  int64
}

// Replica is this broker's replica of a partition.
type Replica interface {
	LeaderEpoch() (epoch int32, leading bool)
	Followers() (others, isr []int32)
}

// Log is the log of a partition.
type Log interface {
	TakesOnTrust(h *batch.Header) bool
}

// Memory has the refused batches of one connection. The zero value is empty.
type Memory struct {
	runs      map[Key]run
	excused   map[Key]int32 // the leader epoch in which mayBeTruncated last explained a gap
	fullUntil time.Time     // until then a refusal may be missing from runs, which had no room for it
	tidied    time.Time     // when runs was last searched for expired entries
	// Until unsureUntil, a log may lack a batch that runs has no entry for. Before resets it to zero afterwards.
	unsureUntil time.Time
	failed      atomic.Bool // set by FailedAfterAppend, until Before has moved unsureUntil
}

// run describes the batches that a producer has to send again.
type run struct {
	code  int16
	epoch int16
	first int32     // base sequence of the earliest batch, where the producer will resume
	next  int32     // the sequence after the batch that was refused last
	until time.Time // when first is no longer waited for
}

// Any reports whether Before has anything to check.
func (m *Memory) Any() bool { return len(m.runs) > 0 || !m.unsureUntil.IsZero() || m.failed.Load() }

// FailedAfterAppend records that an appended batch has got an error. The log may truncate that batch, and forget its producer
// with it. Any goroutine may call it.
func (m *Memory) FailedAfterAppend() { m.failed.Store(true) }

// Before returns the error for a batch that must not reach the log, because the log would accept it without its
// predecessor although an earlier one was refused, or may have been. It returns errcode.None for all others, and forgets the
// refusal when the producer has resumed. It may be called again for the same batch. The caller must not pass the error to After.
func (m *Memory) Before(k Key, h *batch.Header, log Log, now func() time.Time) int16 {
	r, ok := m.runs[k]
	if ok && (r.endsBefore(h) || r.holdsBack(h, now())) && log.TakesOnTrust(h) {
		return m.extend(k, r, h)
	}
	if m.unsure(now) && h.HasProducer() && h.BaseSequence != 0 && log.TakesOnTrust(h) {
		if ok && r.epoch == h.ProducerEpoch {
			return errcode.None // after an error, a producer resumes with its oldest batch
		}
		m.note(k, h, tryAgain, now())
		return tryAgain
	}
	if ok && !r.endsBefore(h) { // otherwise After needs the run if the log finds a gap
		delete(m.runs, k)
	}
	return errcode.None
}

// unsure reports whether a batch may have failed without an entry in runs.
func (m *Memory) unsure(now func() time.Time) bool {
	switch {
	case m.failed.Load():
		m.failed.Store(false)
		m.unsureUntil = now().Add(keptFor)
	case !m.unsureUntil.IsZero() && !now().Before(m.unsureUntil):
		m.unsureUntil = time.Time{}
	}
	return !m.unsureUntil.IsZero()
}

// After records that a batch was refused with code, and returns the code that the client gets. part is nil if this broker
// has no replica of the partition, or did not try to append the batch.
func (m *Memory) After(k Key, h *batch.Header, code int16, part Replica, now time.Time) int16 {
	switch {
	case code == errcode.OutOfOrderSequenceNumber:
		return m.explainGap(k, h, part, now)
	case code == errcode.CorruptMessage, code == errcode.MessageTooLarge && h.LastOffsetDelta > 0:
		m.noteOptional(k, h, now)
	case code == errcode.ConcurrentTransactions, kerr.IsRetriable(kerr.ErrorForCode(code)):
		m.note(k, h, code, now)
	}
	return code
}

// explainGap returns a retriable error if the producer may still have the batches that the log lacks before h.
func (m *Memory) explainGap(k Key, h *batch.Header, part Replica, now time.Time) int16 {
	switch r, ok := m.runs[k]; {
	case ok && r.endsBefore(h):
		return m.extend(k, r, h)
	case now.Before(m.fullUntil):
		return errcode.NotLeaderOrFollower
	case part != nil && m.mayBeTruncated(k, part):
		m.note(k, h, errcode.NotLeaderOrFollower, now)
		return errcode.NotLeaderOrFollower
	}
	return errcode.OutOfOrderSequenceNumber
}

// mayBeTruncated reports whether this broker may have appended the missing batch as the leader, truncated it as a follower,
// and been elected again. No refusal is recorded for such a batch. It returns true only once in a leader epoch.
func (m *Memory) mayBeTruncated(k Key, part Replica) bool {
	const elections = 2
	epoch, leads := part.LeaderEpoch()
	others, _ := part.Followers()
	last, known := m.excused[k]
	if epoch < elections || leads && len(others) == 0 || last == epoch || !known && len(m.excused) >= entriesMax {
		return false
	}
	if m.excused == nil {
		m.excused = map[Key]int32{}
	}
	m.excused[k] = epoch
	return true
}

// note records a batch that has got a retriable error.
func (m *Memory) note(k Key, h *batch.Header, code int16, now time.Time) {
	r := run{code: code, epoch: h.ProducerEpoch, first: h.BaseSequence, until: now.Add(keptFor)}
	if old, known := m.runs[k]; known && old.holdsBack(h, now) {
		r.first = old.first
	}
	m.enter(k, r, h, now)
}

// noteOptional records a batch that some clients send again, whole or split, and that others give up. Its run has expired
// from the start, so the batches behind it are refused only once.
func (m *Memory) noteOptional(k Key, h *batch.Header, now time.Time) {
	r, known := m.runs[k]
	if !known || !r.holdsBack(h, now) {
		r = run{code: tryAgain, epoch: h.ProducerEpoch, first: h.BaseSequence, until: now}
	}
	m.enter(k, r, h, now)
}

// enter stores a run that ends with h, if there is room for it.
func (m *Memory) enter(k Key, r run, h *batch.Header, now time.Time) {
	if _, known := m.runs[k]; !known && len(m.runs) >= entriesMax {
		m.unsureUntil = now.Add(keptFor) // an expired run, too, may still have batches behind it
		if now.Sub(m.tidied).Abs() >= tidyPause {
			m.tidied = now
			maps.DeleteFunc(m.runs, func(_ Key, r run) bool { return !now.Before(r.until) })
		}
		if len(m.runs) >= entriesMax {
			m.fullUntil = m.unsureUntil
			return
		}
	}
	if m.runs == nil {
		m.runs = map[Key]run{}
	}
	m.extend(k, r, h)
}

// extend makes h the last batch of a run, and returns the run's error. It leaves until as it is, so that a producer that never
// resumes at first is not refused for ever.
func (m *Memory) extend(k Key, r run, h *batch.Header) int16 {
	r.next = batch.AddSequence(h.LastSequence(), 1)
	m.runs[k] = r
	return r.code
}

// endsBefore reports whether h directly follows the batch that was refused last.
func (r run) endsBefore(h *batch.Header) bool {
	return r.epoch == h.ProducerEpoch && r.next == h.BaseSequence
}

// holdsBack reports whether the run's first batch is still expected, and precedes h. Sequences wrap after math.MaxInt32.
func (r run) holdsBack(h *batch.Header, now time.Time) bool {
	ahead := (h.BaseSequence - r.first) & math.MaxInt32
	return r.epoch == h.ProducerEpoch && ahead > 0 && ahead < math.MaxInt32/2 && now.Before(r.until)
}
