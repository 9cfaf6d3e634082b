package share

import (
	"slices"

	"millrace/broker/protocol/errcode"
)

// Place is a partition of a topic.
type Place struct {
	Topic     [16]byte
	Partition int32
}

// Special values of the session epoch in requests.
const (
	Opens  int32 = 0  // opens a new session, which replaces an old one
	Closes int32 = -1 // closes the session and releases the member's locks
)

// Member is a member of a share group.
type Member struct{ Group, ID string }

// Session is a share session: the partitions that a member reads, kept between its requests.
type Session struct {
	// places has the partitions in the order in which they get their turn. Requests in progress read it without a lock, so
	// its elements are never changed.
	places []Place
	set    placeSet // the elements of places
	turn   int      // index in places at which the next request begins, modulo its length
	conn   uint64   // id of the connection that opened it
	epoch  int32    // expected in the next request
}

// Round has the partitions of a session for one request, which must not change them.
type Round struct {
	Places []Place
	First  int // index of the partition to try first
}

// SessionLimits limit the share sessions of one broker.
type SessionLimits struct {
	Sessions  int
	Places    int // partitions of one session
	AllPlaces int // partitions of all sessions
}

// Sessions has the share sessions of one broker. Session epochs detect lost and repeated requests, so requests must be
// checked in the order of their arrival.
type Sessions struct {
	limits SessionLimits
	all    map[Member]*Session
	places int // partitions of all sessions
}

// NewSessions returns an empty set.
func NewSessions(limits SessionLimits) *Sessions {
	return &Sessions{limits: limits, all: map[Member]*Session{}}
}

// Len returns the number of sessions.
func (s *Sessions) Len() int { return len(s.all) }

// Has reports whether a member of the group has a session.
func (s *Sessions) Has(group string) bool {
	for m := range s.all {
		if m.Group == group {
			return true
		}
	}
	return false
}

// Open reports whether a member has a session.
func (s *Sessions) Open(m Member) bool { return s.all[m] != nil }

// Fetch checks a ShareFetch, which opens a session or continues one, and returns the session's partitions. Its work does
// not grow with the session unless the request removes partitions.
func (s *Sessions) Fetch(m Member, conn uint64, epoch int32, add, forget []Place) (Round, int16) {
	if epoch == Opens {
		return s.open(m, conn, add)
	}
	if code := s.next(m, epoch); code != errcode.None {
		return Round{}, code
	}
	n := s.all[m]
	if !s.add(n, add) {
		return Round{}, errcode.ShareSessionLimitReached
	}
	s.forget(n, forget)
	return Round{n.places, n.turn % max(len(n.places), 1)}, errcode.None
}

// open replaces the session of a member.
func (s *Sessions) open(m Member, conn uint64, places []Place) (Round, int16) {
	s.Close(m)
	n := &Session{places: make([]Place, 0, min(len(places), s.limits.Places)), set: placeSet{}, conn: conn, epoch: 1}
	if len(s.all) >= s.limits.Sessions || !s.add(n, places) {
		return Round{}, errcode.ShareSessionLimitReached
	}
	n.places = slices.Clone(n.places) // without the room of duplicates, which no limit counts
	s.all[m] = n
	return Round{Places: n.places}, errcode.None
}

// add adds partitions to a session. If that exceeds a limit, it adds none and returns false.
func (s *Sessions) add(n *Session, places []Place) bool {
	had := len(n.places)
	most := min(s.limits.Places, had+s.limits.AllPlaces-s.places)
	for _, p := range places {
		if n.set.has(p) {
			continue
		}
		if len(n.places) >= most {
			for _, added := range n.places[had:] {
				n.set.remove(added)
			}
			n.places = n.places[:had]
			return false
		}
		n.set.add(p)
		n.places = append(n.places, p)
	}
	s.places += len(n.places) - had
	return true
}

// forget removes partitions from a session.
func (s *Sessions) forget(n *Session, places []Place) {
	gone := 0
	for _, p := range places {
		if n.set.remove(p) {
			gone++
		}
	}
	if gone > 0 {
		n.places = slices.DeleteFunc(slices.Clone(n.places), func(p Place) bool { return !n.set.has(p) })
		s.places -= gone
	}
}

// Served records that a member has got records from the partition with an index in its Round. Its next request begins
// after that one, so that all partitions get their turn if a response has no room for all.
func (s *Sessions) Served(m Member, index int) {
	if n := s.all[m]; n != nil {
		n.turn = index + 1
	}
}

// Acknowledge checks a ShareAcknowledge.
func (s *Sessions) Acknowledge(m Member, epoch int32) int16 {
	if epoch == Opens {
		return errcode.InvalidShareSessionEpoch
	}
	return s.next(m, epoch)
}

// next checks the epoch of a request, and sets that of the next one.
func (s *Sessions) next(m Member, epoch int32) int16 {
	n := s.all[m]
	switch {
	case n == nil:
		return errcode.ShareSessionNotFound
	case epoch == Closes:
	case epoch != n.epoch:
		return errcode.InvalidShareSessionEpoch
	case n.epoch == 1<<31-1:
		n.epoch = 1
	default:
		n.epoch++
	}
	return errcode.None
}

// Close closes a session and returns its partitions.
func (s *Sessions) Close(m Member) []Place {
	n := s.all[m]
	if n == nil {
		return nil
	}
	delete(s.all, m)
	s.places -= len(n.places)
	return n.places
}

// Lost closes the session of a member if it was opened on a connection that has ended. A newer session remains.
func (s *Sessions) Lost(m Member, conn uint64) []Place {
	if n := s.all[m]; n == nil || n.conn != conn {
		return nil
	}
	return s.Close(m)
}
