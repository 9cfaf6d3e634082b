package fetch

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/wire"
)

// sessionCache is the cache of incremental fetch sessions (KIP-227). A consumer lists its partitions once. After that,
// requests and responses have only changes.
//
// Invariant: at most one request uses a session at a time. Another one gets INVALID_FETCH_SESSION_EPOCH, as in Kafka.
//
// A request that neither adds nor forgets a partition takes only the lock of its own session. Lock order: session.mu,
// then mu.
type sessionCache struct {
	slots    int
	partsMax int
	now      func() time.Time
	names    topicNames
	byID     sync.Map // of *session

	mu       sync.Mutex // guards what follows, and changes of byID
	sessions int
	parts    int // number in all sessions
}

// topicNames converts a topic's name to a string. It does not allocate if the topic exists.
type topicNames func(name []byte) string

// evictAfter is Kafka's min.incremental.fetch.session.eviction.ms.
const evictAfter = 2 * time.Minute

type session struct {
	id int32
	// counted is its share of sessionCache.parts, and dropped tells that the cache no longer has it. sessionCache.mu guards both.
	counted int
	dropped bool

	mu    sync.Mutex // guards what follows
	epoch int32
	busy  bool
	used  time.Time
	parts []*entry // in the order of responses: those with records move to the end
	index map[Place]*entry
	// front is the number of partitions that the next request reads first, because the last response had no room for all
	// records; 0 means all. It reads the others only if those do not fill its response. Otherwise a consumer with a backlog
	// in thousands of partitions would have all of them read for each response.
	front int
}

// frontMin is the least value of session.front. Smaller sessions are always read whole.
const frontMin = 256

// entry is a client's position in one partition, with the offsets in the last response.
type entry struct {
	Place
	leaderEpoch int32
	offset      int64
	maxBytes    int32

	sentHW, sentLogStart int64
	dropped              bool
}

func newEntry(f *wire.FetchPartition, topic string) *entry {
	p := new(entry)
	p.begin(f, topic)
	return p
}

func (p *entry) begin(f *wire.FetchPartition, topic string) {
	*p = entry{Place: Place{topic, f.TopicID, f.Partition}, sentHW: -1, sentLogStart: -1}
	p.take(f)
}

func (p *entry) take(f *wire.FetchPartition) {
	p.leaderEpoch, p.offset, p.maxBytes = f.LeaderEpoch, f.FetchOffset, f.MaxBytes
}

func newSessionCache(slots, partsMax int, now func() time.Time, names topicNames) *sessionCache {
	return &sessionCache{slots: slots, partsMax: partsMax, now: now, names: names}
}

// open reads the partitions of a request and finds or creates its session. It sets r.parts, r.session, r.sid and r.full.
func (c *sessionCache) open(r *fetchRequest, in *wire.FetchReader) int16 {
	switch {
	case r.h.SessionEpoch == -1: // no session, or the end of one
		if r.h.SessionID != 0 {
			c.remove(r.h.SessionID)
		}
		r.full = true
		r.readAll(in, c.names, false)
		return 0
	case r.h.SessionEpoch == 0: // a full fetch that asks for a session
		if r.h.SessionID != 0 {
			c.remove(r.h.SessionID)
		}
		r.full = true
		r.readAll(in, c.names, true)
		if len(r.parts) > 0 && in.Err() == nil {
			c.create(r)
		}
		return 0
	default:
		return c.resume(r, in)
	}
}

// readAll sets r.parts from a request that lists all its partitions. If one is listed more than once, the last entry
// counts, as in Kafka. keep must be set if a session may keep the parts.
func (r *fetchRequest) readAll(in *wire.FetchReader, names topicNames, keep bool) {
	f := &r.named
	ascending := true // all in one topic and in ascending order, so none is listed twice
	for in.Next(f) {
		if len(r.parts) > PartitionsMax {
			return // Handle refuses the request
		}
		p := r.newPart(f, names(f.Topic), keep)
		if n := len(r.parts); n > 0 {
			ascending = ascending && r.parts[n-1].sameTopic(&p.Place) && r.parts[n-1].Partition < p.Partition
		}
		r.parts = append(r.parts, visit{entry: p})
	}
	for in.NextForgotten(f) {
		continue
	}
	// In a small request duplicates do no harm.
	if !ascending && len(r.parts) > freePartitions {
		r.parts = newestOfEach(r.parts)
	}
}

// newPart returns a part in r.own if it may be reused after the request, and there is room.
func (r *fetchRequest) newPart(f *wire.FetchPartition, topic string, keep bool) *entry {
	if n := len(r.parts); !keep && n < len(r.own) {
		p := &r.own[n]
		p.begin(f, topic)
		return p
	}
	return newEntry(f, topic)
}

// newestOfEach keeps the last part of each partition.
func newestOfEach(parts []visit) []visit {
	place := make(map[Place]int, len(parts))
	kept := parts[:0]
	for _, p := range parts {
		if i, ok := place[p.Place]; ok {
			kept[i] = p
			continue
		}
		place[p.Place] = len(kept)
		kept = append(kept, p)
	}
	// Copied, because the array of all parts may be a thousand times as large.
	return slices.Clone(kept)
}

// create creates a session with r's partitions if the cache has room, or an old session that it can evict.
func (c *sessionCache) create(r *fetchRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	for len(r.parts) > c.partsMax-c.parts || c.sessions >= c.slots {
		if len(r.parts) > c.partsMax || !c.evict(now) {
			return
		}
	}
	s := &session{epoch: 1, busy: true, used: now, index: make(map[Place]*entry, len(r.parts))}
	for s.id == 0 || c.find(s.id) != nil {
		s.id = rand.Int32()
	}
	for i := range r.parts {
		p := r.parts[i].entry
		s.parts = append(s.parts, p)
		s.index[p.Place] = p
	}
	s.counted = len(s.parts)
	c.sessions, c.parts = c.sessions+1, c.parts+s.counted
	c.byID.Store(s.id, s)
	r.session, r.sid = s, s.id
}

// find returns a session, or nil. It takes no lock.
func (c *sessionCache) find(id int32) *session {
	v, _ := c.byID.Load(id)
	s, _ := v.(*session)
	return s
}

// resize counts n more partitions for a session, or fewer. If there is no room for them, or the session was dropped
// meanwhile, it returns false, and the session is gone.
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
func (c *sessionCache) evict(now time.Time) bool {
	var oldest *session
	var used time.Time
	for _, v := range c.byID.Range {
		s := v.(*session)
		if !s.mu.TryLock() { // against the lock order; a session that is locked is in use
			continue
		}
		if !s.busy && (oldest == nil || s.used.Before(used)) {
			oldest, used = s, s.used
		}
		s.mu.Unlock()
	}
	if oldest == nil || now.Sub(used) < evictAfter {
		return false
	}
	c.drop(oldest)
	return true
}

// resume applies an incremental request to its session.
func (c *sessionCache) resume(r *fetchRequest, in *wire.FetchReader) int16 {
	s := c.find(r.h.SessionID)
	if s == nil {
		return errcode.FetchSessionIDNotFound
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch != r.h.SessionEpoch || s.busy {
		return errcode.InvalidFetchSessionEpoch
	}
	s.epoch++
	if s.epoch < 0 {
		s.epoch = 1
	}
	s.busy, s.used = true, c.now()
	f := &r.named
	for in.Next(f) {
		if p := s.index[Place{c.names(f.Topic), f.TopicID, f.Partition}]; p != nil {
			p.take(f)
			continue
		}
		if !c.resize(s, 1) { // the client then sends a full request, which is answered without a session
			return errcode.FetchSessionIDNotFound
		}
		p := newEntry(f, c.names(f.Topic))
		s.parts = append(s.parts, p)
		s.index[p.Place] = p
	}
	forgot := false
	for in.NextForgotten(f) {
		k := Place{c.names(f.Topic), f.TopicID, f.Partition}
		if p := s.index[k]; p != nil {
			p.dropped, forgot = true, true
			delete(s.index, k)
		}
	}
	if forgot {
		before := len(s.parts)
		s.parts = slices.DeleteFunc(s.parts, func(p *entry) bool { return p.dropped })
		if !c.resize(s, len(s.parts)-before) {
			return errcode.FetchSessionIDNotFound
		}
	}
	r.session, r.sid = s, s.id
	if r.partial = s.front > 0 && s.front < len(s.parts); r.partial {
		r.addParts(s.parts[:s.front])
	} else {
		r.addParts(s.parts)
	}
	return 0
}

// widen adds the partitions behind the front of r's session to r.
func (c *sessionCache) widen(r *fetchRequest) {
	r.session.mu.Lock()
	defer r.session.mu.Unlock()
	r.addParts(r.session.parts[len(r.parts):])
	r.partial = false
}

func (r *fetchRequest) addParts(parts []*entry) {
	r.parts = slices.Grow(r.parts, len(parts))
	for _, p := range parts {
		r.parts = append(r.parts, visit{entry: p})
	}
}

// finish releases r's session. Partitions with records move to the end of the order, so that a busy one cannot starve the
// others. In a large session those that have no records to give move behind the unread ones too.
func (c *sessionCache) finish(r *fetchRequest) {
	if r.session == nil {
		return
	}
	s := r.session
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy = false
	if len(s.parts) < len(r.parts) || len(s.parts) < 2 {
		return
	}
	large, unread := len(s.parts) > frontMin, s.parts[len(r.parts):]
	s.parts = s.parts[:0]
	place := func(chosen func(p *visit) bool) (n int) {
		for i := range r.parts {
			if chosen(&r.parts[i]) {
				s.parts, n = append(s.parts, r.parts[i].entry), n+1
			}
		}
		return n
	}
	place(func(p *visit) bool { return p.out.RecordBytes == 0 && (p.passed || !large) })
	s.parts = append(s.parts, unread...)
	place(func(p *visit) bool { return p.out.RecordBytes == 0 && !p.passed && large })
	served := place(func(p *visit) bool { return p.out.RecordBytes > 0 })
	if s.front = 0; r.misses > 0 {
		s.front = max(2*served, frontMin)
	}
}

func (c *sessionCache) remove(id int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.find(id); s != nil {
		c.drop(s)
	}
}

// drop removes a session. A request that uses it is not affected. mu must be held.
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
	}
}

// count returns the number of sessions, and that of their partitions.
func (c *sessionCache) count() (sessions, partitions int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sessions, c.parts
}
