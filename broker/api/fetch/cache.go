package fetch

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/wire"
)

// sessionCache has the sessions of a broker.
//
// Invariant: at most one request uses a session at a time. Another one gets INVALID_FETCH_SESSION_EPOCH, as in Kafka.
//
// A request that neither adds nor forgets a partition takes only the locks of its own session.
type sessionCache struct {
	slots    int
	partsMax int
	now      func() time.Time
	names    topicNames
	byID     sync.Map // of *session

	mu         sync.Mutex // guards what follows, and changes of byID
	sessions   int
	parts      int           // number in all sessions
	idle       []idleSession // what is left of the last findIdle, the least recently used last
	nextSearch time.Time     // no other session can be evicted before this time
}

type idleSession struct {
	*session
	since time.Time
}

// topicNames converts a topic's name to a string. It does not allocate if the topic exists.
type topicNames func(name []byte) string

// evictAfter is Kafka's min.incremental.fetch.session.eviction.ms.
const evictAfter = 2 * time.Minute

func newSessionCache(slots, partsMax int, now func() time.Time, names topicNames) *sessionCache {
	return &sessionCache{slots: slots, partsMax: partsMax, now: now, names: names}
}

// open reads the partitions of a request, and finds or creates its session. It returns the error code for the whole request.
func (c *sessionCache) open(r *fetchRequest, in *wire.FetchReader) int16 {
	if r.h.SessionEpoch != -1 && r.h.SessionEpoch != 0 {
		return c.resume(r, in)
	}
	if r.h.SessionID != 0 {
		c.remove(r.h.SessionID)
	}
	r.full = true
	r.readAll(in, c.names)
	asks := r.h.SessionEpoch == 0 && len(r.own) > 0 && len(r.own) <= PartitionsMax && in.Err() == nil
	if !asks || !c.create(r) {
		r.visitOwn()
	}
	return errcode.None
}

// create moves r.own into a new session if the cache has room, or an old session that it can evict.
func (c *sessionCache) create(r *fetchRequest) bool {
	s := c.reserve(len(r.own))
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index, s.byID = make(map[Place]*entry, len(r.own)), r.terms.version >= topicIDsVersion
	for i := range r.own {
		if at := r.own[i].position; s.index[at.Place] != nil {
			s.index[at.Place].position = at
		} else {
			r.addVisit(s.add(at))
		}
	}
	if twice := len(r.own) - len(s.entries); twice > 0 {
		c.resize(s, -twice)
	}
	r.session, r.sid, r.marks = s, s.id, &s.marks
	r.clearOwn()
	return true
}

// reserve adds a busy session without entries, and counts n partitions for it. It returns nil if there is no room.
func (c *sessionCache) reserve(n int) *session {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	for n > c.partsMax-c.parts || c.sessions >= c.slots {
		if n > c.partsMax || !c.evict(now) {
			return nil
		}
	}
	s := &session{epoch: 1, busy: true, used: now, counted: n}
	for s.id == 0 || c.find(s.id) != nil {
		s.id = rand.Int32()
	}
	c.sessions, c.parts = c.sessions+1, c.parts+n
	c.byID.Store(s.id, s)
	return s
}

// find returns a session, or nil. It takes no lock.
func (c *sessionCache) find(id int32) *session {
	v, _ := c.byID.Load(id)
	s, _ := v.(*session)
	return s
}

// resize counts n more partitions for a session, or fewer. If there is no room for them, or the session was dropped
// before, it returns false, and the session is gone. s.mu must be held.
func (c *sessionCache) resize(s *session, n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.dropped || c.parts+n > c.partsMax || s.counted+n > PartitionsMax {
		c.drop(s)
		return false
	}
	s.counted, c.parts = s.counted+n, c.parts+n
	return true
}

// evict drops the least recently used session if it has been idle for evictAfter. mu must be held.
func (c *sessionCache) evict(now time.Time) (evicted bool) {
	for !evicted {
		if len(c.idle) == 0 && !now.Before(c.nextSearch) {
			c.findIdle(now)
		}
		last := len(c.idle) - 1
		if last < 0 {
			return false
		}
		s := c.idle[last]
		c.idle = slices.Delete(c.idle, last, last+1)
		if !s.mu.TryLock() { // against the lock order; a session that is locked is in use
			continue
		}
		if evicted = !s.dropped && !s.busy && s.used.Equal(s.since); evicted {
			c.drop(s.session)
			s.releaseIfDropped()
		}
		s.mu.Unlock()
	}
	return true
}

// findIdle visits all sessions, and sets idle and nextSearch. mu must be held.
func (c *sessionCache) findIdle(now time.Time) {
	oldest := now // of those that stay
	for _, v := range c.byID.Range {
		s := v.(*session)
		if !s.mu.TryLock() {
			continue
		}
		switch {
		case s.busy:
		case now.Sub(s.used) >= evictAfter:
			c.idle = append(c.idle, idleSession{s, s.used})
		case s.used.Before(oldest):
			oldest = s.used
		}
		s.mu.Unlock()
	}
	slices.SortFunc(c.idle, func(a, b idleSession) int { return b.since.Compare(a.since) })
	c.nextSearch = oldest.Add(evictAfter)
}

// resume applies an incremental request to its session.
func (c *sessionCache) resume(r *fetchRequest, in *wire.FetchReader) int16 {
	s := c.find(r.h.SessionID)
	if s == nil {
		return errcode.FetchSessionIDNotFound
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.dropped:
		return errcode.FetchSessionIDNotFound
	case s.epoch != r.h.SessionEpoch || s.busy:
		return errcode.InvalidFetchSessionEpoch
	case s.byID != (r.terms.version >= topicIDsVersion): // the client then closes the session and begins another
		return errcode.FetchSessionTopicIDError
	case !c.update(s, in, &r.named): // the client then sends a full request, whose response has no session
		s.releaseIfDropped()
		return errcode.FetchSessionIDNotFound
	}
	if s.epoch++; s.epoch < 0 {
		s.epoch = 1
	}
	s.busy, s.used = true, c.now()
	r.session, r.sid, r.marks, r.front, r.readWith = s, s.id, &s.marks, s.front, s.readWith
	return errcode.None
}

// update marks the partitions that a request lists, and removes those that it forgets. It returns false if the session is
// gone for lack of room. s.mu must be held.
func (c *sessionCache) update(s *session, in *wire.FetchReader, f *wire.FetchPartition) bool {
	for in.Next(f) {
		at := positionOf(f, c.names(f.Topic))
		e := s.index[at.Place]
		if e == nil {
			if !c.resize(s, 1) {
				return false
			}
			e = s.add(at)
		}
		e.position = at
		s.marks.mark(e)
	}
	before := len(s.entries)
	for in.NextForgotten(f) {
		if e := s.index[Place{c.names(f.Topic), f.TopicID, f.Partition}]; e != nil {
			s.forget(e)
		}
	}
	return len(s.entries) == before || c.resize(s, len(s.entries)-before)
}

// remove drops a session, if the cache has it. A request that uses it is not affected.
func (c *sessionCache) remove(id int32) {
	s := c.find(id)
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c.mu.Lock()
	c.drop(s)
	c.mu.Unlock()
	s.releaseIfDropped()
}

// drop takes a session out of the cache. mu and s.mu must be held.
func (c *sessionCache) drop(s *session) {
	if !s.dropped {
		s.dropped = true
		c.byID.Delete(s.id)
		c.sessions, c.parts = c.sessions-1, c.parts-s.counted
	}
}

// abandon removes the session of a malformed request, because the client cannot know which of its changes were applied.
func (c *sessionCache) abandon(r *fetchRequest) {
	if r.session != nil {
		c.remove(r.sid)
		r.session.finish(r)
	}
}

// count returns the number of sessions, and that of their partitions.
func (c *sessionCache) count() (sessions, partitions int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sessions, c.parts
}
