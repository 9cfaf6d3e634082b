package engine

import (
	"math"
	"sync/atomic"

	"millrace/engine/batch"
	"millrace/engine/format"
)

// A log has an entry for each of its producers. The entries of all logs share a ProducerMemory. As it fills:
//
//   - From 1/2 on, producers expire after crowdedMillis.
//   - From 7/8 on, a follower or a recovery evicts producers whose batches have timestamps of that age. They are history, which must
//     not take the room of live producers.
//   - When it is full, a leader refuses the batches of producers that it does not know.
//   - Followers, recovery and markers cannot be refused. Beyond 5/4, each new producer evicts the one of its log that has been silent for longest.
//
// For crowdedMillis a log refuses every batch that may repeat one of an evicted producer (producer.Forgotten).

const (
	// producerBytes is the heap that an entry takes in the head, the stable state and the checkpoint together.
	producerBytes = 600
	// producersFew is how many entries each log may always have, so that a crowd in one topic does not stop the others.
	producersFew = 16
	// evictedAtOnce bounds the work of one append.
	evictedAtOnce = 2
	// producersCrowd is how many entries of one directory are a crowd even if there is memory for more. A thousand new ones a second
	// would add up to 80 million within the default expiration of a day.
	producersCrowd = 1 << 19
	// crowdedMillis is longer than clients retry by default.
	crowdedMillis = 10 * 60 * 1000
)

// The marks of a ProducerMemory, in eighths of its limit.
const (
	producersCrowded  = 4
	producersScarce   = 7
	producersFull     = 8
	producersOverfull = 10
)

// ProducerMemory limits the state of idempotent and transactional producers. It is safe for concurrent use, also by several Engines.
type ProducerMemory struct {
	limit   int64 // entries
	entries atomic.Int64
	refused atomic.Int64 // batches since the last warning
}

// NewProducerMemory returns a ProducerMemory of so many bytes.
func NewProducerMemory(bytes int64) *ProducerMemory {
	return &ProducerMemory{limit: bytes / producerBytes}
}

// beyond returns by how many entries a mark is exceeded. It is negative below the mark.
func (m *ProducerMemory) beyond(mark int64) int64 { return m.entries.Load() - m.limit*mark/8 }

// admitProducer returns an error if the log must not take a batch, because it does not know the producer. mu must be held.
func (l *Log) admitProducer(h *batch.Header) error {
	m := l.e.o.ProducerMemory
	full := l.charged >= producersFew && m.beyond(producersFull) >= 0
	if !full && !l.evicted.MayHave(h) || l.producers.Knows(h.ProducerID) {
		return nil
	}
	m.refused.Add(1)
	return ErrTooManyProducers
}

// chargeProducers brings the log's part of the ProducerMemory up to date. mu must be held.
func (l *Log) chargeProducers() {
	n := 0
	if l.producers != nil {
		n = l.producers.Len()
	}
	if more := int64(n - l.charged); more != 0 {
		l.charged = n
		l.e.producers.Add(more)
		l.e.o.ProducerMemory.entries.Add(more)
	}
}

// fitProducers is chargeProducers, and evicts up to so many producers if the memory demands it. mu must be held.
func (l *Log) fitProducers(most int) {
	before := l.charged
	l.chargeProducers()
	m, least := l.e.o.ProducerMemory, max(producersFew, l.charged-most)
	if l.charged <= least || m.beyond(producersScarce) < 0 {
		return
	}
	old, history := l.e.now().UnixMilli()-crowdedMillis, int64(math.MinInt64)
	if !l.leads {
		history = old
	}
	l.producers.EvictOld(least, old, history, &l.evicted)
	l.chargeProducers()
	if excess := m.beyond(producersOverfull); excess > 0 {
		l.producers.Evict(max(least, before, l.charged-int(excess)), &l.evicted)
		l.chargeProducers()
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

// crowded reports whether there are so many producers that they expire early.
func (e *Engine) crowded() bool {
	return e.producers.Load() >= producersCrowd || e.o.ProducerMemory.beyond(producersCrowded) >= 0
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
	if n := m.refused.Swap(0); n > 0 {
		e.o.Warn("%d batches of new producers were refused: the partitions remember %d producers in all, and the memory holds %d; "+
			"silent ones are forgotten after 10 minutes; reuse producers, or raise millrace.producer.memory.bytes", n, m.entries.Load(), m.limit)
	}
}

// countProducers charges the entries of logs, and returns their number.
func countProducers(logs []*Log) (n int) {
	for _, l := range logs {
		l.mu.Lock()
		l.chargeProducers()
		n += l.charged
		l.mu.Unlock()
	}
	return n
}

// expireProducers reports whether the stable state has changed.
func (l *Log) expireProducers(now, expiration int64) bool {
	l.mu.Lock()
	if l.producers != nil {
		l.producers.Expire(now, expiration)
		l.producers.Shrink(format.ProducersMax)
		l.fitProducers(math.MaxInt)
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
