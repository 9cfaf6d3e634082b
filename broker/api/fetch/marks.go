package fetch

import (
	"sync"

	"millrace/broker/protocol/wire"
	"millrace/broker/replica"
	"millrace/broker/request"
)

// position is what a client asks of one partition.
type position struct {
	Place
	offset      int64
	leaderEpoch int32
	maxBytes    int32
}

func positionOf(f *wire.FetchPartition, topic string) position {
	return position{Place{topic, f.TopicID, f.Partition}, f.FetchOffset, f.LeaderEpoch, f.MaxBytes}
}

// entry is one partition of a session, or of a request without one.
type entry struct {
	position
	sentHW, sentLogStart int64 // in the last response that had the partition
	index                int32 // in session.entries
	visit                int32 // its index in fetchRequest.parts plus one; 0 if no request has taken it
	registration         replica.Registration

	marks      *marks
	prev, next *entry // its neighbours while it is marked; marks.mu guards them
}

// Mark implements replica.Marker.
func (e *entry) Mark() replica.ProgressWaiter {
	m := e.marks
	m.mu.Lock()
	defer m.mu.Unlock()
	m.add(e)
	w := m.waiter
	m.waiter = nil
	return w
}

// marks is the queue of the entries that must be read, in the order in which they get room in responses. Partitions add to it on
// any thread. The zero value is empty.
type marks struct {
	mu          sync.Mutex // the last in every lock order; the lower-case methods below need it unless they say otherwise
	first, last *entry
	waiter      replica.ProgressWaiter // the next mark wakes it; nil if there is none
}

func (m *marks) has(e *entry) bool { return e.prev != nil || m.first == e }

// add appends an entry, unless it is marked already.
func (m *marks) add(e *entry) {
	if !m.has(e) {
		m.insert(e, m.last, nil)
	}
}

func (m *marks) moveToFront(e *entry) {
	m.remove(e)
	m.insert(e, nil, m.first)
}

func (m *marks) moveToBack(e *entry) {
	m.remove(e)
	m.insert(e, m.last, nil)
}

func (m *marks) insert(e, prev, next *entry) {
	m.join(prev, e)
	m.join(e, next)
}

// remove removes an entry, if it is marked.
func (m *marks) remove(e *entry) {
	if m.has(e) {
		m.join(e.prev, e.next)
		e.prev, e.next = nil, nil
	}
}

// join makes two entries neighbours. nil stands for the queue's ends.
func (m *marks) join(prev, next *entry) {
	if prev == nil {
		m.first = next
	} else {
		prev.next = next
	}
	if next == nil {
		m.last = prev
	} else {
		next.prev = prev
	}
}

// mark adds entries. It locks mu.
func (m *marks) mark(entries ...*entry) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range entries {
		m.add(e)
	}
}

// forget cancels the registration of an entry, and removes its mark. It locks mu.
func (m *marks) forget(e *entry) {
	e.registration.Cancel()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.remove(e)
}

// await makes the next mark wake w. It returns false if an entry is marked already. It locks mu.
func (m *marks) await(w replica.ProgressWaiter) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waiter = w
	return m.first == nil
}

// terms is what the result for a partition depends on, apart from the client's position and the partition itself.
type terms struct {
	access    Access
	listener  string
	rack      string // the client's (KIP-392); empty if rack-aware reads are off
	version   int16
	isolation int8
	follower  bool // the request has a replica id, as those of Kafka's followers do
}

// renewTerms marks all partitions if the terms have changed since they were read. It always does so while the broker is cut off,
// because the referral of a client depends on the time.
func (r *fetchRequest) renewTerms() {
	r.terms.access = r.conn.Access()
	if r.terms == r.readWith && !r.env.CutOff() {
		return
	}
	r.readWith = r.terms
	for i := range r.parts {
		r.parts[i].may, r.parts[i].settled = request.PermissionUnknown, false
	}
	if !r.full {
		r.marks.mark(r.session.entries...)
	}
}

// takeMarked moves the marked entries to r.parts, but only r.front of them unless that is 0. It reports whether some are left.
func (r *fetchRequest) takeMarked() (partial bool) {
	m := r.marks
	m.mu.Lock()
	defer m.mu.Unlock()
	for n := 0; m.first != nil && (r.front == 0 || n < r.front); n++ {
		e := m.first
		if m.remove(e); e.visit == 0 {
			r.addVisit(e)
		} else {
			r.parts[e.visit-1].settled = false
		}
	}
	return m.first != nil
}

func (r *fetchRequest) addVisit(e *entry) {
	r.parts = append(r.parts, visit{entry: e})
	e.visit = int32(len(r.parts))
}

// register makes a partition that was read mark its entry at the next change. It returns false if there has been one since the
// read. A consumer of committed records is not woken by records behind an open transaction, and one that waits for a disk by no new records.
func (r *fetchRequest) register(p *visit) bool {
	switch {
	case p.registered:
	case p.disk != nil:
		p.registered = p.part.RegisterBehind(&p.registration, p.entry, p.seen)
	default:
		p.registered = p.part.Register(&p.registration, p.entry, p.seen, r.behindTransaction(p))
	}
	return p.registered
}

func (r *fetchRequest) behindTransaction(p *visit) bool {
	return r.terms.isolation == 1 && p.seen.LastStableOffset < p.seen.HighWatermark
}

// settles reports whether the result for a partition without an error and without records for the client stays the same until
// the partition marks its entry or the terms change. Other partitions are read each time.
func (r *fetchRequest) settles(p *visit) bool {
	switch {
	case !p.seen.Steady, r.behindTransaction(p):
		return false
	case p.offset > p.seen.HighWatermark:
		return false // whether that is an error depends on the lease, and on a mirror's progress
	case p.seen.Leads && r.terms.rack != "":
		return p.inSyncHave
	}
	return true
}
