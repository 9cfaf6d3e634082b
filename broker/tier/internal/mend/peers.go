package mend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"millrace/broker/replica"
	"millrace/broker/tier/object"
	"millrace/raft/calls"
)

const (
	// tellTimeout limits a call that does not use the store, repairTimeout one that does.
	tellTimeout   = 3 * time.Second
	repairTimeout = 20 * time.Minute
)

// Request is a message between brokers about one object. The names of its fields and its constants never change.
type Request struct {
	Op  string `json:"op"`
	Key string `json:"key"`
	End int64  `json:"end,omitempty"` // no offset of the object is at or above it; 0 if that is unknown
}

const (
	opHold   = "hold"   // the object is damaged
	opRepair = "repair" // likewise, and the response waits for an attempt
	opIntact = "intact" // the object was read without damage
)

// Response is the result of a Request.
type Response struct {
	Outcome string `json:"outcome,omitempty"`
	Reason  string `json:"reason,omitempty"` // why the object is not repaired
	Holds   bool   `json:"holds,omitempty"`  // the replica keeps some of the unreadable records
}

// The outcomes of an attempt.
const (
	intact     = "intact" // or no longer needed
	repaired   = "repaired"
	postponed  = "postponed"  // a later attempt may succeed
	impossible = "impossible" // the replica lacks something that the object needs
)

// Respond handles a Request.
func (m *Mender) Respond(ctx context.Context, q Request) (Response, error) {
	key, ok := object.ParseKey(q.Key)
	switch p := m.replica(key.Partition); {
	case !ok:
		return Response{}, fmt.Errorf("%q is not the key of an object", q.Key)
	case q.Op == opIntact:
		m.resolve(key)
		return Response{}, nil
	case q.Op != opHold && q.Op != opRepair:
		return Response{}, fmt.Errorf("unknown operation %q", q.Op)
	case p != nil && q.End > 0 && q.End <= p.Log().LocalStart():
		return Response{Outcome: impossible, Reason: errDropped.Error()}, nil
	}
	if m.heard(key); q.Op == opHold {
		return Response{}, nil
	}
	return m.attempt(ctx, key), nil
}

// tell sends a request to some brokers. One that misses it learns the same from a later attempt.
func (m *Mender) tell(ctx context.Context, nodes []int32, q Request) {
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	calls.Each(slices.Values(nodes), func(node int32) (Response, error) { return m.o.Call(ctx, node, q) })
}

// tellIntact ends the holds and the alarms for an object on all brokers.
func (m *Mender) tellIntact(ctx context.Context, key object.Key) {
	m.tell(ctx, m.liveBrokers(), Request{Op: opIntact, Key: key.String()})
}

func (m *Mender) liveBrokers() (ids []int32) {
	for _, b := range m.o.Image().SortedBrokers() {
		if !b.Fenced {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// Result is the outcome of Repair.
type Result struct {
	// Intact is true if the object is intact now, or no longer needed.
	Intact bool
	// Obstacle has the reason of each replica otherwise.
	Obstacle string
	// Final is true if every replica has responded that it cannot repair the object.
	Final bool
	// Held is true if a replica keeps some of the unreadable records.
	Held bool
}

// Repair makes all replicas keep their copies of a damaged object, which has no offset from end on. It then asks one after the
// other to upload the object again.
func (m *Mender) Repair(ctx context.Context, key object.Key, end int64, damage error) Result {
	replicas, result := m.replicas(key.Partition), Result{Final: true}
	m.tell(ctx, replicas, Request{Op: opHold, Key: key.String(), End: end})
	var reasons []string
	for _, node := range replicas {
		limited, cancel := context.WithTimeout(ctx, repairTimeout)
		r, err := m.o.Call(limited, node, Request{Op: opRepair, Key: key.String(), End: end})
		cancel()
		switch {
		case err != nil:
			r.Reason = err.Error()
		case r.Outcome == intact, r.Outcome == repaired:
			m.tellIntact(ctx, key)
			return Result{Intact: true}
		}
		result.Final, result.Held = result.Final && r.Outcome == impossible, result.Held || r.Holds
		reasons = append(reasons, fmt.Sprintf("node %d: %s", node, r.Reason))
	}
	m.o.Damaged(key, damage)
	result.Intact, result.Obstacle = len(replicas) == 0, strings.Join(reasons, "; ")
	return result
}

// survey is the state of asking the other brokers for the damaged objects that they know. Mender.mu guards it.
type survey struct {
	validUntil time.Time
	waiters    []func()
	running    bool
}

var errLastCopy = errors.New("this replica keeps its log, because it has records of a damaged object; see: millrace tier check")

// CheckDiscard is part of replica.CopyGuard. A replica that was away has missed the reports, so it first asks the other brokers.
func (m *Mender) CheckDiscard(at replica.Stored, end int64, wake func()) error {
	m.mu.Lock()
	s := &m.survey
	outdated := m.o.Now().After(s.validUntil)
	if outdated {
		s.waiters = append(s.waiters, wake)
		m.poke()
	}
	m.mu.Unlock()
	switch {
	case outdated:
		return replica.ErrDownloading
	case m.HeldFrom(at) < end:
		return fmt.Errorf("%w: %w", replica.ErrStore, errLastCopy)
	}
	return nil
}

// startSurvey begins a survey if a replica waits for one.
func (m *Mender) startSurvey(ctx context.Context, tasks *sync.WaitGroup) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s := &m.survey; len(s.waiters) > 0 && !s.running {
		s.running = true
		tasks.Go(func() { m.runSurvey(ctx) })
	}
}

func (m *Mender) runSurvey(ctx context.Context) {
	lists, _ := calls.Each(slices.Values(m.liveBrokers()), func(node int32) ([]string, error) { return m.o.Suspects(ctx, node), nil })
	for _, list := range lists {
		for _, text := range list {
			if key, ok := object.ParseKey(text); ok && m.replica(key.Partition) != nil {
				m.heard(key)
			}
		}
	}
	m.mu.Lock()
	waiters := m.survey.waiters
	m.survey = survey{validUntil: m.o.Now().Add(m.o.RetryMax)}
	m.mu.Unlock()
	for _, wake := range waiters {
		wake()
	}
}
