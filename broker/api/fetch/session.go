package fetch

import (
	"slices"
	"sync"
	"time"
)

// session is an incremental fetch session (KIP-227). A consumer lists its partitions once. After that, requests and responses have
// only changes.
//
// Invariant: between requests every entry is marked, or is registered with its partition and has nothing to report.
type session struct {
	id      int32
	counted int  // its share of sessionCache.parts; sessionCache.mu guards it
	dropped bool // the cache no longer has it; written with both locks

	marks marks

	mu    sync.Mutex // guards what follows; while busy is set, the request in progress may read entries without it
	epoch int32
	busy  bool
	byID  bool // its requests name topics by their ids
	used  time.Time

	entries  []*entry
	index    map[Place]*entry
	readWith terms // those of the last request
	// front is the number of marked entries that the next request reads first, because the last response had no room for all
	// records; 0 means all. It reads the others only if those do not fill its response. Otherwise a consumer with a backlog
	// in thousands of partitions would have all of them read for each response.
	front int
}

// topicIDsVersion is the first version of Fetch that has topic ids instead of names.
const topicIDsVersion = 13

// frontMin is the least value of session.front.
const frontMin = 256

// add adds an entry for a partition that the session lacks.
func (s *session) add(at position) *entry {
	e := &entry{position: at, sentHW: -1, sentLogStart: -1, index: int32(len(s.entries)), marks: &s.marks}
	s.entries = append(s.entries, e)
	s.index[at.Place] = e
	return e
}

// forget removes an entry.
func (s *session) forget(e *entry) {
	s.marks.forget(e)
	delete(s.index, e.Place)
	last := len(s.entries) - 1
	s.entries[e.index], s.entries[last].index = s.entries[last], e.index
	s.entries[last] = nil
	s.entries = s.entries[:last]
}

// releaseIfDropped takes a session out of its partitions' lists, once it is dropped and no request uses it. mu must be held.
func (s *session) releaseIfDropped() {
	if !s.dropped || s.busy {
		return
	}
	for _, e := range s.entries {
		s.marks.forget(e)
	}
	s.entries, s.index = nil, nil
}

// finish takes the entries back from a request, and lets the next one use the session.
func (s *session) finish(r *fetchRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range r.parts {
		p := &r.parts[i]
		p.entry.visit = 0
		p.settled = p.settled && !p.changed() && !s.dropped && r.register(p)
	}
	served := s.markUnsettled(r.parts)
	if s.front = 0; r.misses > 0 || r.disks.overflows {
		s.front = max(2*served, frontMin)
	}
	s.busy, s.readWith = false, r.readWith
	s.releaseIfDropped()
}

// markUnsettled marks the entries that the next request must read again, and returns how many had records in the response. Those
// for which it lacked room come first, and those that it served come last, so that a busy partition cannot starve the others.
func (s *session) markUnsettled(parts []visit) (served int) {
	m := &s.marks
	m.mu.Lock()
	defer m.mu.Unlock()
	m.waiter = nil
	for i := range slices.Backward(parts) {
		if parts[i].keepsTurn {
			m.moveToFront(parts[i].entry)
		}
	}
	for i := range parts {
		if !parts[i].settled {
			m.add(parts[i].entry)
		}
	}
	for i := range parts {
		if p := &parts[i]; p.out.RecordBytes > 0 {
			if served++; !p.keepsTurn {
				m.moveToBack(p.entry)
			}
		}
	}
	return served
}
