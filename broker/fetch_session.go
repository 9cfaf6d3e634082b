package broker

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"millrace/broker/errcode"
	"millrace/broker/wire"
)

// fetchSessions is the cache of incremental fetch sessions (KIP-227). A consumer lists its partitions once. After that,
// requests and answers have only changes.
//
// Invariant: at most one request uses a session at a time. Another one gets INVALID_FETCH_SESSION_EPOCH, as in Kafka.
//
// A request that neither adds nor forgets a partition takes only the lock of its own session. Lock order: fetchSession.mu,
// then mu.
type fetchSessions struct {
	slots    int
	partsMax int
	now      func() time.Time
	names    topicNames
	byID     sync.Map // of *fetchSession

	mu       sync.Mutex // guards what follows, and changes of byID
	sessions int
	parts    int // number in all sessions
}

// topicNames converts a topic's name to a string. It does not allocate if the topic exists.
type topicNames func(name []byte) string

// topicName implements topicNames.
func (b *Broker) topicName(name []byte) string {
	if t := b.partitions.TopicByName(name); t != nil {
		return t.Name
	}
	return string(name)
}

// fetchSessionEvictAfter is Kafka's min.incremental.fetch.session.eviction.ms.
const fetchSessionEvictAfter = 2 * time.Minute

type fetchSession struct {
	id int32
	// counted is its share of fetchSessions.parts, and dropped tells that the cache no longer has it. fetchSessions.mu guards both.
	counted int
	dropped bool

	mu    sync.Mutex // guards what follows
	epoch int32
	busy  bool
	used  time.Time
	parts []*sessionPart // in the order of answers: those with records move to the end
	index map[partKey]*sessionPart
	// front is the number of partitions that the next request reads first, because the last response had no room for all
	// records; 0 means all. It reads the others only if those do not fill its response. Otherwise a consumer with a backlog
	// in thousands of partitions would have all of them read for each response.
	front int
}

// fetchFrontMin is the least value of fetchSession.front. Smaller sessions are always read whole.
const fetchFrontMin = 256

type partKey struct {
	topic     string
	id        [16]byte
	partition int32
}

// sessionPart is a client's position in one partition, with the offsets in the last answer.
type sessionPart struct {
	topic       string
	topicID     [16]byte
	partition   int32
	leaderEpoch int32
	offset      int64
	maxBytes    int32

	sentHW, sentLogStart int64
	dropped              bool
}

func (p *sessionPart) key() partKey { return partKey{p.topic, p.topicID, p.partition} }

func newSessionPart(f *wire.FetchPartition, topic string) *sessionPart {
	p := new(sessionPart)
	p.begin(f, topic)
	return p
}

func (p *sessionPart) begin(f *wire.FetchPartition, topic string) {
	*p = sessionPart{topic: topic, topicID: f.TopicID, partition: f.Partition, sentHW: -1, sentLogStart: -1}
	p.take(f)
}

func (p *sessionPart) take(f *wire.FetchPartition) {
	p.leaderEpoch, p.offset, p.maxBytes = f.LeaderEpoch, f.FetchOffset, f.MaxBytes
}

func (p *sessionPart) sameTopic(q *sessionPart) bool {
	return p.topicID == q.topicID && p.topic == q.topic
}

func newFetchSessions(slots, partsMax int, now func() time.Time, names topicNames) *fetchSessions {
	return &fetchSessions{slots: slots, partsMax: partsMax, now: now, names: names}
}

// open reads the partitions of a request and finds or creates its session. It sets r.parts, r.session, r.sid and r.full.
func (c *fetchSessions) open(r *fetchRequest, in *wire.FetchReader) int16 {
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
		if len(r.parts) > fetchPartitionsMax {
			return // fetch refuses the request
		}
		p := r.newPart(f, names(f.Topic), keep)
		if n := len(r.parts); n > 0 {
			ascending = ascending && r.parts[n-1].sameTopic(p) && r.parts[n-1].partition < p.partition
		}
		r.parts = append(r.parts, fetchPart{sessionPart: p})
	}
	for in.NextForgotten(f) {
		continue
	}
	// In a small request duplicates do no harm.
	if !ascending && len(r.parts) > fetchFreePartitions {
		r.parts = newestOfEach(r.parts)
	}
}

// newPart returns a part in r.own if it may be reused after the request, and there is room.
func (r *fetchRequest) newPart(f *wire.FetchPartition, topic string, keep bool) *sessionPart {
	if n := len(r.parts); !keep && n < len(r.own) {
		p := &r.own[n]
		p.begin(f, topic)
		return p
	}
	return newSessionPart(f, topic)
}

// newestOfEach keeps the last part of each partition.
func newestOfEach(parts []fetchPart) []fetchPart {
	place := make(map[partKey]int, len(parts))
	kept := parts[:0]
	for _, p := range parts {
		if i, ok := place[p.key()]; ok {
			kept[i] = p
			continue
		}
		place[p.key()] = len(kept)
		kept = append(kept, p)
	}
	// Copied, because the array of all parts may be a thousand times as large.
	return slices.Clone(kept)
}

// create creates a session with r's partitions if the cache has room, or an old session that it can evict.
func (c *fetchSessions) create(r *fetchRequest) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	for len(r.parts) > c.partsMax-c.parts || c.sessions >= c.slots {
		if len(r.parts) > c.partsMax || !c.evict(now) {
			return
		}
	}
	s := &fetchSession{epoch: 1, busy: true, used: now, index: make(map[partKey]*sessionPart, len(r.parts))}
	for s.id == 0 || c.find(s.id) != nil {
		s.id = rand.Int32()
	}
	for i := range r.parts {
		p := r.parts[i].sessionPart
		s.parts = append(s.parts, p)
		s.index[p.key()] = p
	}
	s.counted = len(s.parts)
	c.sessions, c.parts = c.sessions+1, c.parts+s.counted
	c.byID.Store(s.id, s)
	r.session, r.sid = s, s.id
}

// find returns a session, or nil. It takes no lock.
func (c *fetchSessions) find(id int32) *fetchSession {
	v, _ := c.byID.Load(id)
	s, _ := v.(*fetchSession)
	return s
}

// resize counts n more partitions for a session, or fewer. If there is no room for them, or the session was dropped
// meanwhile, it returns false, and the session is gone.
func (c *fetchSessions) resize(s *fetchSession, n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.dropped || c.parts+n > c.partsMax || s.counted+n > fetchPartitionsMax {
		c.drop(s)
		return false
	}
	s.counted, c.parts = s.counted+n, c.parts+n
	return true
}

// evict drops the least recently used session if it has been idle for fetchSessionEvictAfter. mu must be held.
func (c *fetchSessions) evict(now time.Time) bool {
	var oldest *fetchSession
	var used time.Time
	for _, v := range c.byID.Range {
		s := v.(*fetchSession)
		if !s.mu.TryLock() { // against the lock order; a session that is locked is in use
			continue
		}
		if !s.busy && (oldest == nil || s.used.Before(used)) {
			oldest, used = s, s.used
		}
		s.mu.Unlock()
	}
	if oldest == nil || now.Sub(used) < fetchSessionEvictAfter {
		return false
	}
	c.drop(oldest)
	return true
}

// resume applies an incremental request to its session.
func (c *fetchSessions) resume(r *fetchRequest, in *wire.FetchReader) int16 {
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
		if p := s.index[partKey{c.names(f.Topic), f.TopicID, f.Partition}]; p != nil {
			p.take(f)
			continue
		}
		if !c.resize(s, 1) { // the client then sends a full request, which is answered without a session
			return errcode.FetchSessionIDNotFound
		}
		p := newSessionPart(f, c.names(f.Topic))
		s.parts = append(s.parts, p)
		s.index[p.key()] = p
	}
	forgot := false
	for in.NextForgotten(f) {
		k := partKey{c.names(f.Topic), f.TopicID, f.Partition}
		if p := s.index[k]; p != nil {
			p.dropped, forgot = true, true
			delete(s.index, k)
		}
	}
	if forgot {
		before := len(s.parts)
		s.parts = slices.DeleteFunc(s.parts, func(p *sessionPart) bool { return p.dropped })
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
func (c *fetchSessions) widen(r *fetchRequest) {
	r.session.mu.Lock()
	defer r.session.mu.Unlock()
	r.addParts(r.session.parts[len(r.parts):])
	r.partial = false
}

func (r *fetchRequest) addParts(parts []*sessionPart) {
	r.parts = slices.Grow(r.parts, len(parts))
	for _, p := range parts {
		r.parts = append(r.parts, fetchPart{sessionPart: p})
	}
}

// finish releases r's session. Partitions with records move to the end of the order, so that a busy one cannot starve the
// others. In a large session those that have no records to give move behind the unread ones too.
func (c *fetchSessions) finish(r *fetchRequest) {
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
	large, unread := len(s.parts) > fetchFrontMin, s.parts[len(r.parts):]
	s.parts = s.parts[:0]
	place := func(chosen func(p *fetchPart) bool) (n int) {
		for i := range r.parts {
			if chosen(&r.parts[i]) {
				s.parts, n = append(s.parts, r.parts[i].sessionPart), n+1
			}
		}
		return n
	}
	place(func(p *fetchPart) bool { return p.out.RecordBytes == 0 && (p.passed || !large) })
	s.parts = append(s.parts, unread...)
	place(func(p *fetchPart) bool { return p.out.RecordBytes == 0 && !p.passed && large })
	served := place(func(p *fetchPart) bool { return p.out.RecordBytes > 0 })
	if s.front = 0; r.misses > 0 {
		s.front = max(2*served, fetchFrontMin)
	}
}

func (c *fetchSessions) remove(id int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.find(id); s != nil {
		c.drop(s)
	}
}

// drop removes a session. A request that uses it is not affected. mu must be held.
func (c *fetchSessions) drop(s *fetchSession) {
	if !s.dropped {
		s.dropped = true
		c.byID.Delete(s.id)
		c.sessions, c.parts = c.sessions-1, c.parts-s.counted
	}
}

// abandon removes the session of a malformed request, because the client cannot know which of its changes were applied.
func (c *fetchSessions) abandon(r *fetchRequest) {
	if r.session != nil {
		c.remove(r.sid)
	}
}

// count returns the number of sessions, for the metrics.
func (c *fetchSessions) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sessions
}

// resolve sets p.part to the partition, or returns the error code.
func (p *fetchPart) resolve(b *Broker, version int16) int16 {
	t := b.partitions.Topic(p.topic)
	if version >= 13 {
		t = b.partitions.TopicByID(p.topicID)
	}
	if t != nil {
		p.part = t.Partition(p.partition)
	}
	if p.part == nil {
		return b.view.Absent(p.topic, p.topicID, version >= 13, p.partition)
	}
	return 0
}

// changed reports whether an incremental answer must have this partition.
func (p *fetchPart) changed() bool {
	return p.out.RecordBytes > 0 || p.out.ErrorCode != 0 || p.out.PreferredReplica >= 0 || p.out.HighWatermark != p.sentHW || p.out.LogStartOffset != p.sentLogStart
}

// sent records the offsets that the answer has. After an error, changed remains true until an answer without one.
func (p *fetchPart) sent() {
	p.sentHW, p.sentLogStart = p.out.HighWatermark, p.out.LogStartOffset
	if p.out.ErrorCode != 0 {
		p.sentHW = -1
	}
}
