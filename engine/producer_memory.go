package engine

import (
	"sync"
	"sync/atomic"

	"millrace/engine/batch"
	"millrace/engine/producer"
)

// A log has an entry for each of its producers, and the entries of all logs share a ProducerMemory. It has two bounds:
//
//   - The limit counts bytes. Below it no producer is refused. From there on, leaders refuse new producers of the topic with the crowd.
//   - The capacity counts entries, as many as fit into twice the limit at their full size. A known producer can therefore always grow.
//     Leaders share it out so that some stays free for small topics, and never exceed it. Followers, recovery and markers cannot be
//     refused, so beyond it they evict producers (producer_eviction.go).
//
// The first producersFew entries of each log are outside the capacity, and do not add to the size of their topic.

const (
	// producerBytes is the heap that an entry with one batch takes in the head and the stable state together.
	producerBytes = 280
	// producerBytesMax is the same for an entry with several batches.
	producerBytesMax = 472
	// producersFew is how many entries each log may always have.
	producersFew = 16
	// freeShare: beyond the limit, a topic may grow to so many times the free capacity. Several crowds thus leave room for small topics.
	freeShare = 4
	// recentWeight is how much more a recent entry weighs than an old one, so that a crowd outweighs a larger service.
	recentWeight = 8
	// recentHalfMillis is the time after which half of the recent entries count as old.
	recentHalfMillis = crowdedMillis / 2
)

// ProducerMemory limits the state of idempotent and transactional producers. It is safe for concurrent use, also by several Engines.
// The batches of a known producer do not take its lock.
type ProducerMemory struct {
	limit, bytes atomic.Int64
	refused      atomic.Uint64

	// mu guards the fields below, which say how the topics share the memory. It may be taken while a Log.mu is held; never the other way round.
	mu         sync.Mutex
	entries    int64 // of all topics
	topics     map[TopicID]*topicProducers
	crowd      *topicProducers // the topic of the greatest weight; nil if it must be searched
	agedAt     int64           // when the recent entries were last halved, unix milliseconds
	added      int64           // entries since the last search for history
	overflowed int64           // when a producer was last evicted, unix milliseconds
}

// topicProducers has the logs of a topic that have more than producersFew entries.
type topicProducers struct {
	name    string
	entries int64 // beyond producersFew in each log
	recent  int64 // those of them that have arrived lately
	logs    map[*Log]struct{}
}

func (t topicProducers) weight() int64 { return t.entries + (recentWeight-1)*t.recent }

// producerCount is the size of a log's producer state.
type producerCount struct{ entries, extended int }

func countOf(p *producer.State) producerCount {
	if p == nil {
		return producerCount{}
	}
	return producerCount{p.Len(), p.Extended()}
}

func (c producerCount) bytes() int64 {
	return int64(c.entries)*producerBytes + int64(c.extended)*(producerBytesMax-producerBytes)
}

func (c producerCount) beyondFew() int64 { return int64(max(c.entries-producersFew, 0)) }

// NewProducerMemory returns a ProducerMemory of so many bytes.
func NewProducerMemory(bytes int64) *ProducerMemory {
	m := &ProducerMemory{topics: map[TopicID]*topicProducers{}}
	m.SetLimit(bytes)
	return m
}

// SetLimit changes the limit to so many bytes.
func (m *ProducerMemory) SetLimit(bytes int64) { m.limit.Store(bytes) }

// ProducerUsage is a snapshot of a ProducerMemory.
type ProducerUsage struct {
	Bytes, Limit int64
	// Crowd is the topic whose new producers are refused first. It is empty while no log has more than a few producers.
	Crowd string
	// Refused counts the batches that have got ErrTooManyProducers.
	Refused uint64
}

// Usage returns the current use of the memory.
func (m *ProducerMemory) Usage() ProducerUsage {
	m.mu.Lock()
	defer m.mu.Unlock()
	return ProducerUsage{Bytes: m.bytes.Load(), Limit: m.limit.Load(), Crowd: m.findCrowd().name, Refused: m.refused.Load()}
}

// reaches reports whether so many eighths of the limit are in use.
func (m *ProducerMemory) reaches(eighths int64) bool {
	return m.bytes.Load() >= m.limit.Load()/8*eighths
}

func (m *ProducerMemory) capacity() int64 { return m.limit.Load() / (producerBytesMax / 2) }

// topicOf returns a copy of the counts of a log's topic. mu must be held.
func (m *ProducerMemory) topicOf(l *Log) topicProducers {
	if t := m.topics[l.topicID]; t != nil {
		return *t
	}
	return topicProducers{}
}

// findCrowd returns the topic of the greatest weight, or an empty one. mu must be held.
func (m *ProducerMemory) findCrowd() *topicProducers {
	if m.crowd == nil {
		m.crowd = &topicProducers{}
		for _, t := range m.topics {
			if t.weight() > m.crowd.weight() {
				m.crowd = t
			}
		}
	}
	return m.crowd
}

// resize adds entries to the size of a log's topic, or removes them. mu must be held, and l.charged must have the change.
func (m *ProducerMemory) resize(l *Log, more int64) {
	t := m.topics[l.topicID]
	if t == nil {
		t = &topicProducers{name: l.topic, logs: map[*Log]struct{}{}}
		m.topics[l.topicID] = t
	}
	t.entries += more
	t.recent = min(t.recent+max(more, 0), t.entries)
	m.entries += more
	if l.charged.beyondFew() > 0 {
		t.logs[l] = struct{}{}
	} else if delete(t.logs, l); len(t.logs) == 0 {
		delete(m.topics, l.topicID)
	}
	switch {
	case t == m.crowd && more < 0:
		m.crowd = nil
	case m.crowd != nil && t.weight() > m.crowd.weight():
		m.crowd = t
	}
}

// age lets the recent entries grow old.
func (m *ProducerMemory) age(now int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.agedAt == 0 || m.agedAt > now {
		m.agedAt = now
	}
	halvings := (now - m.agedAt) / recentHalfMillis
	if halvings == 0 {
		return
	}
	for _, t := range m.topics {
		t.recent >>= halvings
	}
	m.agedAt, m.crowd = now, nil
}

// charge makes now the part of a log, and returns by how many entries its topic has grown. l.mu must be held.
func (m *ProducerMemory) charge(l *Log, now producerCount) (grown int64) {
	before := l.charged
	if now == before {
		return 0
	}
	l.e.producers.Add(int64(now.entries - before.entries))
	m.bytes.Add(now.bytes() - before.bytes())
	m.mu.Lock()
	defer m.mu.Unlock()
	l.charged = now
	if grown = now.beyondFew() - before.beyondFew(); grown != 0 {
		m.resize(l, grown)
	}
	return grown
}

// admitProducer returns an error if the log must not take a batch, because it does not know the producer. mu must be held.
func (l *Log) admitProducer(h *batch.Header) error {
	m := l.e.o.ProducerMemory
	full := l.charged.entries >= producersFew && m.bytes.Load() >= m.limit.Load()
	repeats := l.evicted.MayHave(h)
	if !full && !repeats || l.producers.Knows(h.ProducerID) || !repeats && m.hasRoomFor(l) {
		return nil
	}
	m.refused.Add(1)
	return ErrTooManyProducers
}

// hasRoomFor reports whether a log may have another producer although the limit is reached. l.mu must be held.
func (m *ProducerMemory) hasRoomFor(l *Log) bool {
	now := l.e.now().UnixMilli()
	m.mu.Lock()
	own, crowd, free, overflowed := m.topicOf(l), m.findCrowd().weight(), m.capacity()-m.entries, m.hasOverflowed(now)
	m.mu.Unlock()
	switch {
	case own.weight() >= crowd:
		return false
	case own.entries < freeShare*free:
		return true
	}
	// The capacity is nearly used up. Only a much larger crowd gives some back, and its leaders only if they cannot refuse what fills it.
	above := own.weight() * crowdRatio
	return above < crowd && m.evict(l, eviction{weightAbove: above, leaders: overflowed}, now) > 0
}

// setLeads notes the source of a log's batches. mu must be held.
func (l *Log) setLeads(leads bool) {
	if l.leads.Load() != leads { // a store would wait for the copy of the last batch
		l.leads.Store(leads)
	}
}
