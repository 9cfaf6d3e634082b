package tier

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"millrace/broker/tier/object"
	"millrace/internal/logging"
)

const (
	// suspectKept is how long an object stays a suspect after a read has last failed.
	suspectKept = 24 * time.Hour
	damagedMax  = 1000
	// failedMax is low, because an outage of the store makes a suspect of every object that a consumer wants.
	failedMax = 64
)

// suspects are the objects that reads have failed on. The Manager reads them again, one at a time, so that an alarm lasts
// exactly as long as its cause, whether or not a consumer still asks.
type suspects struct {
	damaged map[object.Key]*suspect // missing, or not what was uploaded
	// failed has those that the store did not send. A store fails some requests in normal operation, so such an object
	// counts as unreadable only when the Manager's own read has failed too.
	failed     map[object.Key]*suspect
	unreadable int // as of the last scan

	damagedAt, failedAt time.Duration // of the next read of such an object; math.MaxInt64 while one is under way
	failures            int           // consecutive reads of failed objects
	damageLines         logging.Limiter
	unreadableLines     logging.Limiter
}

type suspect struct {
	at         time.Duration // when a read has last failed
	start      int64         // of the partition when a consumer's read has last failed
	checked    time.Duration // when the Manager has last read it
	chunk      int           // that was not sent; negative for another part
	unreadable bool
}

// keys returns the keys of the damaged and the unreadable objects.
func (s *suspects) keys() (keys []string) {
	for key := range s.damaged {
		keys = append(keys, key.String())
	}
	for key, f := range s.failed {
		if f.unreadable {
			keys = append(keys, key.String())
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// suspect notes a failed read in a set with a limited size. It returns nil if the object's run has ended.
func (m *Manager) suspect(set *map[object.Key]*suspect, limit int, key object.Key) *suspect {
	p, run := m.img.TierPointer(key.Topic, key.Index)
	if run != key.Run || !p.HasObjects() {
		return nil
	}
	if *set == nil {
		*set = map[object.Key]*suspect{}
	}
	s := (*set)[key]
	if s == nil {
		if s = new(suspect); len(*set) < limit {
			(*set)[key] = s
		}
	}
	s.at, s.start = m.env.Elapsed(), p.Start
	return s
}

// Damaged records that a read has found an object missing or damaged, unless its run has ended since.
func (m *Manager) Damaged(key object.Key, err error) {
	if m.suspect(&m.suspects.damaged, damagedMax, key) != nil && m.suspects.damageLines.Allow(m.env.Now()) {
		m.o.Logger.Error("an object in the store is missing or damaged; a replica uploads it again if it has the records; see: millrace tier check",
			"topic", m.img.TopicByID(key.Topic).Name, "partition", key.Index, "error", err)
	}
}

// ReadFailed records that the store has not sent a chunk of an object, or another part if chunk is negative.
func (m *Manager) ReadFailed(key object.Key, chunk int) {
	if s := m.suspect(&m.suspects.failed, failedMax, key); s != nil {
		s.chunk = chunk
	}
}

// recheckObjects forgets the suspects that no longer matter, and reads those again that are due.
func (m *Manager) recheckObjects() {
	s := &m.suspects
	passed := func(key object.Key, o *suspect) bool {
		p, run := m.img.TierPointer(key.Topic, key.Index)
		return run != key.Run || p.Start > max(o.start, key.Begin) || m.env.Elapsed()-o.at > suspectKept
	}
	maps.DeleteFunc(s.damaged, passed)
	maps.DeleteFunc(s.failed, passed)
	s.unreadable = 0
	for _, o := range s.failed {
		if o.unreadable {
			s.unreadable++
		}
	}
	m.recheckDamaged()
	m.recheckFailed()
}

// nextSuspect returns the suspect that was not read for the longest time, and marks a read as under way. It returns nil if
// none is due.
func (m *Manager) nextSuspect(set map[object.Key]*suspect, due *time.Duration) (object.Key, *suspect) {
	now := m.env.Elapsed()
	if len(set) == 0 || now < *due {
		return object.Key{}, nil
	}
	key := slices.MinFunc(slices.Collect(maps.Keys(set)), func(a, b object.Key) int {
		return cmp.Or(cmp.Compare(set[a].checked, set[b].checked), cmp.Compare(a.Random, b.Random))
	})
	set[key].checked, *due = now, math.MaxInt64
	return key, set[key]
}

// stillFails keeps a suspect for longer, unless retention may have deleted the object.
func (m *Manager) stillFails(key object.Key, o *suspect) {
	if o.start <= key.Begin {
		o.at = m.env.Elapsed()
	}
}

func (m *Manager) recheckDamaged() {
	s := &m.suspects
	key, o := m.nextSuspect(s.damaged, &s.damagedAt)
	if o == nil {
		return
	}
	m.env.Go(func(ctx context.Context) error {
		ix, err := object.ReadIndex(ctx, m.o.Store, key)
		if err != nil {
			return err
		}
		return ix.Verify(ctx, m.o.Store)
	}, func(err error) {
		if s.damagedAt = 0; err == nil {
			delete(s.damaged, key)
			return
		}
		s.damagedAt = m.env.Elapsed() + m.o.Timing.listing()
		m.stillFails(key, o)
	})
}

func (m *Manager) recheckFailed() {
	s := &m.suspects
	key, o := m.nextSuspect(s.failed, &s.failedAt)
	if o == nil {
		return
	}
	chunk := o.chunk
	m.env.Go(func(ctx context.Context) error {
		ix, err := object.ReadIndex(ctx, m.o.Store, key)
		if err == nil && chunk >= 0 && chunk < len(ix.Chunks) {
			_, err = ix.ReadChunk(ctx, m.o.Store, chunk, nil)
		}
		return err
	}, func(err error) {
		if isOutage(err) {
			s.failures++
			s.failedAt = m.env.Elapsed() + m.backoff(s.failures)
			m.reportUnreadable(key, o, err)
			return
		}
		if err != nil {
			m.Damaged(key, err)
		}
		delete(s.failed, key)
		s.failures, s.failedAt = 0, 0
		m.recheckFailed()
	})
}

func (m *Manager) reportUnreadable(key object.Key, o *suspect, err error) {
	t := m.img.TopicByID(key.Topic)
	if t == nil {
		return
	}
	o.unreadable = true
	m.stillFails(key, o)
	r := &m.reports
	r.lastError, r.lastErrorAt = fmt.Sprintf("%s-%d: read: %v", t.Name, key.Index, err), m.env.Now()
	if m.suspects.unreadableLines.Allow(r.lastErrorAt) {
		m.o.Logger.Warn("the store does not send an object, and consumers wait for it; see: millrace tier check", "topic", t.Name, "partition", key.Index, "error", err)
	}
}
