package tier

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"millrace/broker/logging"
	"millrace/broker/membership"
	"millrace/broker/replica"
	"millrace/broker/tier/object"
	"millrace/engine"
	"millrace/raft"
)

const (
	// damageKept is how long an object counts as damaged after a read has last failed.
	damageKept = 24 * time.Hour
	damagedMax = 1000
)

// Health is what a broker reports about tiered storage.
type Health = membership.TierHealth

// reports is what a Manager tells operators.
type reports struct {
	backlogBytes      int64 // as of the last scan, like backlogAge and stuck
	backlogAge        time.Duration
	stuck             int // partitions with an error
	uploaded, deleted int64

	lastError   string
	lastErrorAt time.Time
	// listingFails and uploadsFail say that the last such task has failed.
	listingFails, uploadsFail bool
	errorLines, damageLines   logging.Limiter

	damaged   map[object.Key]damage
	recheckAt time.Duration // of the next look at a damaged object
}

// damage is a failed read of an object.
type damage struct {
	at      time.Duration
	start   int64         // of the partition at that time
	checked time.Duration // when recheckDamage has last read it
}

// failed records the failure of a task, which will be repeated.
func (m *Manager) failed(err error, attributes ...any) {
	r := &m.reports
	r.lastError, r.lastErrorAt = err.Error(), m.env.Now()
	if r.errorLines.Allow(r.lastErrorAt) {
		m.o.Logger.Warn("a task of tiered storage has failed and will be repeated; see: millrace tier status", append(attributes, "error", err)...)
	}
}

// partitionFailed is failed for a partition. It leaves out what only means that leadership or log start have moved on.
func (m *Manager) partitionFailed(l *leader, err error) {
	if !l.ended && !errors.Is(err, replica.ErrNotLeader) && !errors.Is(err, engine.ErrOffsetOutOfRange) {
		l.lastError = err.Error()
		m.failed(fmt.Errorf("%s: %w", l, err))
	}
}

func (m *Manager) listed(err error) {
	if m.reports.listingFails = err != nil; err != nil {
		m.failed(err)
	}
}

func (m *Manager) uploadFailed(l *leader, err error) {
	m.reports.uploadsFail = m.reports.uploadsFail || isOutage(err)
	m.partitionFailed(l, fmt.Errorf("upload: %w", err))
}

func (m *Manager) uploaded(l *leader, bytes int64) {
	r := &m.reports
	if r.uploadsFail {
		m.o.Logger.Info("uploads to the object store succeed again", "backlog_bytes", r.backlogBytes)
	}
	r.uploaded, r.uploadsFail, l.lastError = r.uploaded+bytes, false, ""
}

func (m *Manager) reportStop(reason string) {
	m.o.Logger.Error("tiered storage uploads and deletes nothing; see: millrace tier claim --help", "reason", reason, "store", m.o.Store.String())
}

// Damaged records that a read has found an object missing or damaged, unless its run has ended since.
func (m *Manager) Damaged(key object.Key, err error) {
	r := &m.reports
	p, run := m.img.TierPointer(key.Topic, key.Index)
	if run != key.Run || !p.HasObjects() {
		return
	}
	if r.damaged == nil {
		r.damaged = map[object.Key]damage{}
	}
	if _, known := r.damaged[key]; known || len(r.damaged) < damagedMax {
		r.damaged[key] = damage{m.env.Elapsed(), p.Start, r.damaged[key].checked}
	}
	if r.damageLines.Allow(m.env.Now()) {
		m.o.Logger.Error("an object in the store is missing or damaged, and consumers cannot get past it; see: millrace tier check",
			"topic", m.img.TopicByID(key.Topic).Name, "partition", key.Index, "error", err)
	}
}

// recheckDamage now and then reads one of the damaged objects again, so that the alarm ends when an operator has put them back.
func (m *Manager) recheckDamage() {
	r, now := &m.reports, m.env.Elapsed()
	if len(r.damaged) == 0 || now < r.recheckAt {
		return
	}
	key := slices.MinFunc(slices.Collect(maps.Keys(r.damaged)), func(a, b object.Key) int {
		return cmp.Or(cmp.Compare(r.damaged[a].checked, r.damaged[b].checked), cmp.Compare(a.Random, b.Random))
	})
	d := r.damaged[key]
	d.checked = now
	r.damaged[key], r.recheckAt = d, math.MaxInt64
	m.env.Go(func(ctx context.Context) error {
		ix, err := object.ReadIndex(ctx, m.o.Store, key)
		if err != nil {
			return err
		}
		return ix.Verify(ctx, m.o.Store)
	}, func(err error) {
		if r.recheckAt = m.env.Elapsed() + m.o.Timing.listing(); err == nil {
			delete(r.damaged, key)
			r.recheckAt = 0
		}
	})
}

// backlogOf returns the size and the age of the committed records of a partition that wait for their upload.
func (m *Manager) backlogOf(l *leader) (bytes int64, age time.Duration) {
	if len(l.backlog) == 0 || m.copyDisabled(l) {
		return 0, 0
	}
	if p := m.leading(l); p != nil {
		bytes = p.Log().BytesFrom(max(l.pointer.End, p.Log().LogStartOffset()))
	}
	return bytes, l.backlog.age(l.pointer.End, m.env.Elapsed())
}

// measureBacklog sums up the partitions after a scan, and forgets damage that no longer matters.
func (m *Manager) measureBacklog() {
	r := &m.reports
	r.backlogBytes, r.backlogAge, r.stuck = 0, 0, 0
	for _, l := range m.order {
		bytes, age := m.backlogOf(l)
		r.backlogBytes, r.backlogAge = r.backlogBytes+bytes, max(r.backlogAge, age)
		if l.lastError != "" {
			r.stuck++
		}
	}
	r.uploadsFail = r.uploadsFail && r.backlogBytes > 0
	maps.DeleteFunc(r.damaged, func(key object.Key, d damage) bool {
		p, run := m.img.TierPointer(key.Topic, key.Index)
		return run != key.Run || p.Start > max(d.start, key.Begin) || m.env.Elapsed()-d.at > damageKept
	})
}

// Health returns the broker's state. It is the zero value while no topic is tiered.
func (m *Manager) Health() Health {
	if !m.inUse() {
		return Health{}
	}
	if m.o.Store == nil {
		topics, _ := m.img.TierCounts()
		return Health{NoStore: topics > 0}
	}
	r := &m.reports
	h := Health{
		Stopped: m.img.TierOwner().Stopped, BacklogBytes: r.backlogBytes, BacklogMillis: r.backlogAge.Milliseconds(),
		Late:      r.backlogAge > 2*m.settings.UploadEvery+m.o.Timing.Mark,
		LastError: r.lastError, LastErrorAt: r.lastErrorAt, Failing: r.listingFails || r.uploadsFail || r.stuck > 0, DamagedObjects: len(r.damaged),
	}
	if h.Stopped == "" {
		h.Stopped = m.owner.problem
	}
	return h
}

// describe adds what only the leader knows to the status of a partition.
func (m *Manager) describe(s *PartitionStatus) {
	l := m.leaders[raft.TierPartition{TopicID: s.TopicID, Partition: s.Partition}]
	if l == nil {
		return
	}
	s.LastError = l.lastError
	p := m.replicaOf(l)
	if p == nil {
		return
	}
	l.backlog.note(p, l.pointer.End, m.env.Elapsed())
	bytes, age := m.backlogOf(l)
	s.Start, s.LocalStart, s.HighWatermark = max(s.Start, p.Log().LogStartOffset()), p.Log().LocalStart(), p.HighWatermark()
	s.End, s.BacklogBytes, s.BacklogMillis = max(s.End, s.Start), bytes, age.Milliseconds()
	switch _, held := p.Held(); {
	case held:
		s.Waiting = "the leader reads the store before it serves"
	case m.copyDisabled(l):
		s.Waiting = "remote.log.copy.disable is set"
	case bytes > 0 && !m.owns() && m.Health().Stopped == "":
		s.Waiting = "the leader has not yet found this cluster's mark in the store"
	case !m.adopted(l):
		s.Waiting = "the leader looks for newer objects after a claim"
	case p.LastStableOffset() < s.HighWatermark && p.LastStableOffset() <= l.end():
		s.Waiting = openTransaction(p)
	}
}

// openTransaction names the oldest open transaction of a partition.
func openTransaction(p *replica.Partition) string {
	stable := p.LastStableOffset()
	for _, e := range p.Log().Producers() {
		if e.TxnStartOffset >= 0 && e.TxnStartOffset <= stable {
			return fmt.Sprintf("the transaction of producer %d is open since offset %d", e.ProducerID, e.TxnStartOffset)
		}
	}
	return ""
}
