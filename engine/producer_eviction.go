package engine

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"millrace/engine/format"
	"millrace/engine/producer"
)

// A log forgets a producer in two ways. It expires a silent one, which no longer retries. It evicts one that may still retry only if a
// ProducerMemory has overflowed, or beyond format.ProducersMax. For crowdedMillis it then refuses what may be such a retry (producer.Forgotten).
//
// An eviction takes the longest silent producers from the largest log of the heaviest topic. A new replica overflows the memory when it
// copies the crowds of days within minutes. So after an overflow, producers with old timestamps are evicted until there is room again.
// Timestamps decide nothing before an overflow, because a live producer may send old ones.

const (
	// producersCrowd is how many entries of one directory are a crowd even if there is memory for more. A thousand new ones a second
	// would add up to 80 million within the default expiration of a day.
	producersCrowd = 1 << 19
	// crowdedMillis is longer than clients retry by default.
	crowdedMillis = 10 * 60 * 1000
	// crowdRatio is how many times heavier a topic must be to lose producers to the new producer of another.
	crowdRatio = 8
	// evictedAtOnce bounds the work of one append, and spreads the search for a log over many.
	evictedAtOnce = 256
)

// The marks of a ProducerMemory, in eighths of its limit.
const (
	producersCrowded = 4 // producers expire after crowdedMillis
	producersScarce  = 7 // after an overflow, history is evicted down to here
)

// eviction says which producers may be evicted.
type eviction struct {
	weightAbove int64 // only topics of a greater weight
	leaders     bool  // also logs that lead, if there is no other
	history     bool  // only producers with old timestamps
}

func (m *ProducerMemory) evictionStep() int64 { return min(max(m.capacity()/1024, 1), evictedAtOnce) }

// hasOverflowed reports whether a producer was evicted within crowdedMillis. mu must be held.
func (m *ProducerMemory) hasOverflowed(now int64) bool {
	return m.overflowed != 0 && m.overflowed <= now && now-m.overflowed < crowdedMillis
}

// victim returns the log that has to evict producers, or nil.
func (m *ProducerMemory) victim(v eviction) *Log {
	m.mu.Lock()
	defer m.mu.Unlock()
	var best *Log
	var bestWeight int64
	var bestLeads bool
	for _, t := range m.topics {
		if t.weight() <= v.weightAbove {
			continue
		}
		for l := range t.logs {
			leads := l.leads.Load()
			switch {
			case leads && !v.leaders:
				continue
			case best == nil:
			case leads != bestLeads:
				if leads {
					continue
				}
			case cmp.Or(cmp.Compare(t.weight(), bestWeight), cmp.Compare(l.charged.entries, best.charged.entries), cmp.Compare(best.id, l.id)) < 0:
				continue
			}
			best, bestWeight, bestLeads = l, t.weight(), leads
		}
	}
	return best
}

// evict evicts one step of producers, and returns their number. held is the log whose mu the caller holds, or nil. Logs have no lock
// order, so such a caller leaves a busy log to the next eviction.
func (m *ProducerMemory) evict(held *Log, v eviction, now int64) int64 {
	l := m.victim(v)
	switch {
	case l == nil:
		return 0
	case l == held:
	case held == nil:
		l.mu.Lock()
		defer l.mu.Unlock()
	case l.mu.TryLock():
		defer l.mu.Unlock()
	default:
		return 0
	}
	if l.charged.beyondFew() == 0 {
		return 0 // it was emptied or closed since the search
	}
	keep := max(l.charged.entries-int(m.evictionStep()), producersFew)
	if v.history {
		l.producers.EvictOld(keep, now-crowdedMillis, now-crowdedMillis, &l.evicted)
	} else {
		l.producers.Evict(keep, &l.evicted)
	}
	n := -m.charge(l, countOf(l.producers))
	if n > 0 {
		l.s.moves.want(l) // the stable state follows
		m.mu.Lock()
		m.overflowed = now
		m.mu.Unlock()
	}
	return n
}

// evictExcess evicts about so many producers at most, while the capacity is exceeded. held is as for evict.
func (m *ProducerMemory) evictExcess(held *Log, most, now int64) {
	for most > 0 {
		m.mu.Lock()
		exceeded, v := m.entries > m.capacity(), eviction{weightAbove: m.findCrowd().weight() / 2}
		if held != nil {
			v = eviction{weightAbove: m.topicOf(held).weight() - 1, leaders: true}
		}
		m.mu.Unlock()
		if !exceeded {
			return
		}
		n := m.evict(held, v, now)
		if n == 0 {
			return
		}
		most -= n
	}
}

// evictHistory evicts so many steps of producers with old timestamps at most, if the memory has overflowed. held is as for evict.
func (m *ProducerMemory) evictHistory(held *Log, steps int, now int64) {
	for ; steps > 0 && m.reaches(producersScarce); steps-- {
		m.mu.Lock()
		m.added = 0
		overflowed, v := m.hasOverflowed(now), eviction{weightAbove: m.findCrowd().weight() / 2, history: true}
		m.mu.Unlock()
		if !overflowed || m.evict(held, v, now) == 0 {
			return
		}
	}
}

// fitProducers brings the log's part of the ProducerMemory up to date, and evicts producers if it has grown too much. mu must be held.
func (l *Log) fitProducers() {
	m := l.e.o.ProducerMemory
	grown := m.charge(l, countOf(l.producers))
	if grown <= 0 || !m.reaches(producersScarce) {
		return
	}
	now := l.e.now().UnixMilli()
	m.evictExcess(l, grown, now)
	m.mu.Lock()
	m.added += grown
	due := m.added >= m.evictionStep()
	m.mu.Unlock()
	if due {
		m.evictHistory(l, 2, now) // twice what has arrived
	}
}

// fitStableProducers makes the stable state forget what the head has evicted. The write lock must be held, and mu must not.
func (l *Log) fitStableProducers() {
	p := l.stable.Producers
	if p == nil || p.Len() <= producersFew {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.producers != nil && (l.evicted.Any() || l.e.crowded()) {
		p.Follow(l.producers)
	}
}

// releaseProducers removes the logs of a closed engine from the ProducerMemory.
func (e *Engine) releaseProducers() {
	e.mu.RLock()
	logs := slices.Collect(maps.Values(e.byID))
	e.mu.RUnlock()
	for _, l := range logs {
		l.mu.Lock()
		e.o.ProducerMemory.charge(l, producerCount{})
		l.mu.Unlock()
	}
}

// crowded reports whether there are so many producers that they expire early.
func (e *Engine) crowded() bool {
	return e.producers.Load() >= producersCrowd || e.o.ProducerMemory.reaches(producersCrowded)
}

// ProducerExpirationMillis is the silence after which the log forgets a producer now. A crowd of producers shortens it.
func (l *Log) ProducerExpirationMillis() int64 { return l.producerExpiration(l.e.crowded()) }

func (l *Log) producerExpiration(crowded bool) int64 {
	if crowded {
		return min(crowdedMillis, l.config().ProducerExpirationMillis)
	}
	return l.config().ProducerExpirationMillis
}

// expireProducers forgets the producers that have been silent for too long. Without a trusted clock none has.
func (e *Engine) expireProducers(logs []*Log, now int64, trusted bool) {
	countProducers(logs)
	crowded := e.crowded()
	for _, l := range logs {
		expiration := int64(math.MaxInt64)
		if trusted {
			expiration = l.producerExpiration(crowded)
		}
		if l.expireProducers(now, expiration) && crowded {
			l.stable.SetCheckpointDue() // or the next opening would load them again
		}
	}
	m := e.o.ProducerMemory
	m.age(now)
	m.evictExcess(nil, math.MaxInt64, now)
	m.evictHistory(nil, math.MaxInt, now)
}

// countProducers charges the entries of logs, and returns their number.
func countProducers(logs []*Log) (n int) {
	for _, l := range logs {
		l.mu.Lock()
		l.e.o.ProducerMemory.charge(l, countOf(l.producers))
		n += l.charged.entries
		l.mu.Unlock()
	}
	return n
}

// expireProducers reports whether the stable state has changed.
func (l *Log) expireProducers(now, expiration int64) bool {
	l.mu.Lock()
	if l.producers != nil {
		l.producers.Expire(now, expiration)
		l.producers.EvictOld(format.ProducersMax, now-crowdedMillis, math.MinInt64, new(producer.Forgotten)) // these no longer retry
		l.producers.Evict(format.ProducersMax, &l.evicted)
		l.fitProducers()
	}
	l.evicted.Expire(now, crowdedMillis)
	l.mu.Unlock()
	l.stable.Lock()
	defer l.stable.Unlock()
	p := l.stable.Producers
	if p == nil {
		return false
	}
	before := p.Len()
	p.Expire(now, expiration)
	p.Shrink(format.ProducersMax)
	l.fitStableProducers()
	return p.Len() < before
}
