package txn

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator"
)

const (
	// retryPause is the time before a refused step or an unwritten marker is tried again.
	retryPause = 250 * time.Millisecond
	// stepMax limits the ids that one call of Tick handles, because the Runner's lock is held meanwhile.
	stepMax = 1000
)

// wake makes Tick call look at a time, or earlier.
func (s *Machine) wake(at time.Time) {
	if !at.IsZero() && (s.wakeAt.IsZero() || at.Before(s.wakeAt)) {
		s.wakeAt = at
	}
}

// NextDeadline implements coordinator.Machine.
func (s *Machine) NextDeadline() (time.Time, bool) {
	at := s.sweepAt
	if !s.wakeAt.IsZero() && s.wakeAt.Before(at) {
		at = s.wakeAt
	}
	if len(s.held) > 0 && s.held[0].until.Before(at) {
		at = s.held[0].until
	}
	return at, !at.IsZero()
}

// Tick implements coordinator.Machine.
func (s *Machine) Tick(now time.Time) Effects {
	s.begin(now)
	s.endWaits()
	if !s.wakeAt.IsZero() && !now.Before(s.wakeAt) {
		s.look()
	}
	if !now.Before(s.sweepAt) {
		s.expire()
	}
	return s.take()
}

// look handles the active ids that are due: it fences producers whose record may be outdated, aborts transactions after
// their timeout, sends markers, and completes transactions whose markers are all written.
func (s *Machine) look() {
	s.wakeAt = time.Time{}
	var due []*transactional
	for t := range s.active {
		at := t.deadline
		if t.state.ending() {
			at = t.sendAt
		}
		switch {
		case t.stale, t.state.ending() && t.unmarked == 0, !at.IsZero() && !s.now.Before(at):
			due = append(due, t)
		default:
			s.wake(at)
		}
	}
	slices.SortFunc(due, func(a, b *transactional) int { return cmp.Compare(a.id, b.id) })
	if len(due) > stepMax {
		due = due[:stepMax]
		s.wake(s.now)
	}
	for _, t := range due {
		if t.stale {
			s.fence(t)
		}
		switch {
		case t.state == Ongoing:
			s.timeOut(t)
		case !t.state.ending():
		case t.unmarked == 0:
			s.complete(t)
		case len(t.unsent) > 0:
			s.sendMarkers(t)
		}
	}
}

// timeOut aborts a transaction that has exceeded its timeout. Its producer can go on: InitProducerId with its old epoch
// returns the new one (KIP-588).
func (s *Machine) timeOut(t *transactional) {
	s.change(t)
	from := t.identity()
	if !s.prepare(t, false, newerProtocol) {
		t.deadline = s.now.Add(retryPause) // no producer id is available
		s.wake(t.deadline)
		return
	}
	t.last = from
	s.fx.Calls = append(s.fx.Calls, &TimedOut{ID: t.id, Transaction: t.transaction(), Timeout: time.Duration(t.timeoutMs) * time.Millisecond})
}

// TimedOut is a call that reports a transaction that was aborted because of its timeout.
type TimedOut struct {
	ID string
	Transaction
	Timeout time.Duration
}

// expire removes ids that have been unused for IDExpiration.
func (s *Machine) expire() {
	s.sweepAt = s.now.Add(s.cfg.ExpiryInterval)
	if len(s.sweep) == 0 {
		if !s.cfg.TrustsClock() {
			return
		}
		s.sweep = slices.Sorted(maps.Keys(s.ids))
	}
	oldest := s.now.Add(-s.cfg.IDExpiration).UnixMilli()
	for n := 0; n < stepMax && len(s.sweep) > 0; n++ {
		t := s.ids[s.sweep[0]]
		s.sweep = s.sweep[1:]
		if t == nil || t.stale || t.state == Ongoing || t.state.ending() || t.updatedMs > oldest {
			continue
		}
		s.change(t)
		delete(s.ids, t.id)
		s.fx.Records = append(s.fx.Records, coordinator.Record{Key: appendKey(t.id)})
	}
	if len(s.sweep) > 0 {
		s.sweepAt = s.now
	}
}
