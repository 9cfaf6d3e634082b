package txn

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/protocol/errcode"
)

// Effects is the result of a Machine's methods; see package coordinator.
type Effects = coordinator.Effects

// Config has the settings, with Kafka's names, and the functions that a Machine gets from its broker.
type Config struct {
	MaxTimeout     time.Duration // transaction.max.timeout.ms
	IDExpiration   time.Duration // transactional.id.expiration.ms
	ExpiryInterval time.Duration // transaction.remove.expired.transaction.cleanup.interval.ms

	// CoordinatorEpoch is the leader epoch in which this broker leads the partition.
	CoordinatorEpoch int32
	// NewProducerID returns a new producer id, or false if none is available at once. It must not block.
	NewProducerID func() (int64, bool)
	// FirstProducerID, if set, returns the lowest producer id that is still given out. An id with a lower one gets a new one at
	// its next InitProducerId.
	FirstProducerID func() int64
	// TrustsClock reports whether the machine's clock is plausible. Otherwise timestamps in records are not used to abort
	// transactions or remove ids.
	TrustsClock func() bool
	// Outdated reports whether the log may have lost newer records since a record of this leader epoch was written, so
	// that partitions may have newer state.
	Outdated func(recordEpoch int32) bool

	// Partitions returns how many partitions of a topic a record may list before they are added; see reservation.
	Partitions func(topic string) int32
	// ReserveBytesMax limits the size of such a record. It must be one that the log accepts.
	ReserveBytesMax int
}

// Machine is the state of one partition of __transaction_state: all transactional ids that hash to it. It implements
// coordinator.Machine and is not safe for concurrent use.
type Machine struct {
	cfg Config
	ids map[string]*transactional

	// active has the ids whose transaction is ongoing or in a Prepare state, and those with stale set.
	//
	// Invariant: wakeAt is not later than the next time when one of them needs an action. It is zero if none does.
	active map[*transactional]struct{}
	wakeAt time.Time
	held   []request // requests that wait for the end of a transaction, oldest first

	sweep   []string // remaining ids of the current search for expired ones
	sweepAt time.Time

	// State of the current call.
	now  time.Time
	fx   Effects
	undo []saved // what the call changed, oldest first
}

// transactional is a transactional id.
type transactional struct {
	id string
	entry

	last     identity    // identity before the current one, for repeated requests; noIdentity if there is none
	deadline time.Time   // when the ongoing transaction times out
	reserved reservation // of the ongoing transaction
	marked   []bool      // in a Prepare state: for each of partitions, whether its marker is confirmed
	unmarked int         // number of markers that are not confirmed
	unsent   []Partition // partitions whose marker must be sent at sendAt; the other markers have been sent
	sendAt   time.Time

	recordEpoch int32 // leader epoch of the newest record; used until Loaded only
	stale       bool  // partitions may have newer state than the log: the producer must be fenced first
	outdated    bool  // set fencedEpoch when the transaction is complete
}

// saved is the state of a transactional id before the current call.
type saved struct {
	t   *transactional
	was transactional
	new bool
}

// NewMachine returns an empty machine. Requests must not be passed before all records are replayed and Loaded is called.
func NewMachine(cfg Config) *Machine {
	return &Machine{cfg: cfg, ids: map[string]*transactional{}, active: map[*transactional]struct{}{}}
}

// Replay implements coordinator.Machine.
func (s *Machine) Replay(rec coordinator.Record, _ time.Time) error {
	if rec.End != nil {
		return nil
	}
	id, err := decodeKey(rec.Key)
	if err != nil {
		return err
	}
	if rec.Value == nil {
		delete(s.ids, id)
		return nil
	}
	e, err := decodeValue(rec.Value)
	t := s.ids[id]
	if err != nil {
		if t != nil && !errors.Is(err, coordinator.ErrUnknownRecord) {
			t.stale = true
		}
		return fmt.Errorf("transactional id %q: %w", id, err)
	}
	if t == nil {
		t = &transactional{id: id}
		s.ids[id] = t
	}
	*t = transactional{id: t.id, entry: e, last: noIdentity, recordEpoch: rec.LeaderEpoch}
	return nil
}

// Loaded implements coordinator.Machine. It resumes the timeouts of ongoing transactions, and sends the markers of those
// in a Prepare state again.
func (s *Machine) Loaded(now time.Time) Effects {
	s.begin(now)
	s.sweepAt = now.Add(s.cfg.ExpiryInterval)
	for _, id := range slices.Sorted(maps.Keys(s.ids)) {
		t := s.ids[id]
		s.resume(t)
		t.stale = t.stale || s.cfg.Outdated(t.recordEpoch)
		s.track(t)
	}
	s.look()
	return s.take()
}

// resume sets the fields that are not in the record.
func (s *Machine) resume(t *transactional) {
	switch {
	case t.state == Ongoing:
		timeout := time.Duration(t.timeoutMs) * time.Millisecond
		left := timeout
		if s.cfg.TrustsClock() {
			left = min(max(time.UnixMilli(t.startMs).Add(timeout).Sub(s.now), 0), timeout)
		}
		t.deadline = s.now.Add(left)
	case t.state.ending():
		t.awaitMarkers()
		t.sendAt = s.now
	}
}

// Unload implements coordinator.Machine.
func (s *Machine) Unload(now time.Time) Effects {
	s.begin(now)
	for i := range s.held {
		s.answer(&s.held[i], errcode.NotCoordinator)
	}
	s.held = nil
	return s.take()
}

// Reject implements coordinator.Machine. Actions that were not requested by a client are tried again after a pause.
func (s *Machine) Reject(now time.Time, e Effects, code int16) Effects {
	undo := s.undo
	s.begin(now)
	for _, u := range slices.Backward(undo) {
		if u.new {
			delete(s.ids, u.t.id)
			delete(s.active, u.t)
			continue
		}
		*u.t = u.was
		s.ids[u.t.id] = u.t
		s.track(u.t)
	}
	for _, r := range e.Replies {
		r.Fail(r.Response, code)
	}
	s.fx.Replies = e.Replies
	s.wakeAt = now.Add(retryPause)
	return s.take()
}

// begin must be the first step of every method, take the last one.
func (s *Machine) begin(now time.Time) { s.now, s.undo = now, nil }

func (s *Machine) take() Effects {
	fx := s.fx
	s.fx = Effects{}
	return fx
}

// add adds a transactional id.
func (s *Machine) add(id string) *transactional {
	t := &transactional{id: strings.Clone(id), last: noIdentity, entry: entry{previousID: noProducerID, nextID: noProducerID, startMs: noStart}}
	s.ids[t.id] = t
	s.undo = append(s.undo, saved{t: t, new: true})
	return t
}

// change saves an id's state for Reject. It must be called before any change other than the answer to a marker.
func (s *Machine) change(t *transactional) { s.undo = append(s.undo, saved{t: t, was: *t}) }

// write appends the record of a changed id to the effects.
func (s *Machine) write(t *transactional) {
	t.updatedMs = s.now.UnixMilli()
	s.fx.Records = append(s.fx.Records, coordinator.Record{Key: appendKey(t.id), Value: appendValue(&t.entry)})
	s.track(t)
}

// track updates active and wakeAt after a change of an id.
func (s *Machine) track(t *transactional) {
	switch {
	case t.stale:
		s.active[t] = struct{}{}
		s.wake(s.now)
	case t.state == Ongoing:
		s.active[t] = struct{}{}
		s.wake(t.deadline)
	case t.state.ending():
		s.active[t] = struct{}{}
		s.wake(t.sendAt)
	default:
		delete(s.active, t)
	}
}
