package admission

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// turnMin is the least queue.turnBytes. It exceeds narrowBytes, so that a flow whose other bytes wait in its socket counts as wide.
	turnMin = narrowBytes + 1<<10
	// budgetMin keeps a slow device busy.
	budgetMin  = 288 << 10
	floorShare = 6
	// catchUpShare divides the delay while the only heavy flows are replicas that catch up.
	catchUpShare = 4
	// A device above fastRate has large commits in less time, and larger ones would gain little. Its delay falls as its rate rises,
	// down to 1/fastShare.
	fastRate, fastShare = 125e6, 3
	// firstRate is the first guess for a device, in bytes a second.
	firstRate = 100e6
	// rateSpan is the time of waiting flows over which one sample of the rate is taken.
	rateSpan = 25 * time.Millisecond
	// stuckAfter is the time without a flush after which waiting flows go on.
	stuckAfter = 2 * time.Second
)

// queue has the heavy flows that wait for one device.
type queue struct {
	a      *Admission
	shards []Shard

	budget atomic.Int64 // bytes that may be unflushed
	// turnBytes is the size of a turn, unless the flow has less or its next batch is larger. It follows the largest batches, up to the
	// budget: a flow is not in the queue while its next requests are read, so it cannot make up for small turns by more of them.
	turnBytes atomic.Int64
	granted   atomic.Int64 // bytes of the turns that have not settled
	waiting   atomic.Int32 // flows.len
	drain     atomic.Int64 // nanoseconds that the unflushed bytes needed at the last tick

	mu    sync.Mutex
	flows waiters
	rate  float64
	// owed is what waiting flows get whatever else fills the WAL. It is 1/floorShare of the flushed bytes.
	owed int64
	// The last look while flows waited, and what has passed since the last sample of the rate.
	seenAt, flushedAt time.Duration
	seen              state
	span              time.Duration
	spanBytes         uint64
}

// place is a flow's place in a queue.
type place struct {
	queue         *queue
	turn          int64            // the flow with the least is next; it grows by the bytes of its turns
	turns         map[*queue]int64 // turn in the other queues
	bytes         int64            // of the batch that waits
	since, waited time.Duration
	ready         func()
}

func newQueue(a *Admission) *queue { return &queue{a: a, rate: firstRate} }

// state is the load of all shards of a device.
type state struct {
	unflushed int64
	flushed   uint64
	others    uint64
	tight     bool
	latency   time.Duration
}

func (q *queue) look() (st state) {
	for _, s := range q.shards {
		l := s.Load()
		st = state{st.unflushed + l.Unflushed, st.flushed + l.Flushed, l.Others, st.tight || l.Tight, l.Latency}
	}
	st.unflushed, st.flushed = st.unflushed*q.a.o.Magnify, st.flushed*uint64(q.a.o.Magnify)
	return st
}

// fits reports whether the device has room for so many bytes. More than the budget pass when little else is left.
func (q *queue) fits(bytes int64, st state) bool {
	used, budget := st.unflushed+q.granted.Load(), q.budget.Load()
	return !st.tight && (used+bytes <= budget || used <= budget/4)
}

// await adds a flow, which may get its turn at once.
func (q *queue) await(f *Flow, bytes int64, now time.Duration, ready func()) {
	q.mu.Lock()
	if f.queue != q {
		f.changeTo(q)
	}
	f.bytes, f.since, f.ready = bytes, now, ready
	if turn := min(bytes, q.budget.Load()); turn > q.turnBytes.Load() {
		q.turnBytes.Store(turn)
	}
	if q.flows.len() == 0 {
		q.seenAt, q.flushedAt, q.seen = now, now, q.look()
	}
	q.flows.add(f)
	q.waiting.Add(1)
	q.mu.Unlock()
	q.pump() // the last flush may have come before the flow was counted
}

// changeTo makes the place one of another queue.
func (p *place) changeTo(q *queue) {
	if p.queue != nil {
		if p.turns == nil {
			p.turns = map[*queue]int64{}
		}
		p.turns[p.queue] = p.turn
	}
	p.queue, p.turn = q, p.turns[q]
}

// pump grants the turns for which the device has room.
func (q *queue) pump() {
	for q.waiting.Load() > 0 {
		ready := q.grant()
		if ready == nil {
			return
		}
		ready()
	}
}

// grant gives the next flow its turn if it may have one, and returns its callback.
func (q *queue) grant() (ready func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.flows.len() == 0 {
		return nil
	}
	now, st, f := q.a.o.Now(), q.look(), q.flows.next()
	q.observe(now, st)
	bytes := max(f.bytes, min(f.queued.Load(), q.turnBytes.Load()))
	free := !q.a.holds.Load() || now-q.flushedAt > stuckAfter
	if !free && !q.fits(bytes, st) && (st.tight || q.owed < bytes) {
		return nil
	}
	q.flows.remove(f, bytes)
	q.waiting.Add(-1)
	q.owed = max(q.owed-bytes, 0)
	q.granted.Add(bytes)
	ready, f.ready, f.waited = f.ready, nil, now-f.since
	q.a.held.Add(int64(f.waited))
	q.a.waits.Add(1)
	f.granted.Store(bytes)
	return ready
}

// observe measures the rate of the device, which is the limit because flows wait. The bytes of readers count too: otherwise each
// gain of theirs would shrink the budget, and so give them more. mu must be held.
func (q *queue) observe(now time.Duration, st state) {
	if st.flushed == q.seen.flushed {
		return
	}
	flushed := st.flushed - q.seen.flushed
	q.span, q.spanBytes = q.span+now-q.seenAt, q.spanBytes+flushed+st.others-q.seen.others
	q.seenAt, q.flushedAt, q.seen = now, now, st
	if !st.tight {
		q.owed = min(q.owed+int64(flushed/floorShare), max(q.flows.next().bytes, q.turnBytes.Load()))
	}
	if q.span >= rateSpan {
		q.rate += (float64(q.spanBytes)/q.span.Seconds() - q.rate) / 4
		q.span, q.spanBytes = 0, 0
		q.setBudget(now, st)
	}
}

// setBudget derives the budget from the rate. It has room for a commit that is written and one that is flushed. mu must be held.
func (q *queue) setBudget(now time.Duration, st state) {
	delay := time.Duration(q.a.delay.Load())
	span := 2*st.latency + time.Duration(float64(delay)*min(max(fastRate/q.rate, 1.0/fastShare), 1))
	if now-time.Duration(q.a.heavyAt.Load()) > memory {
		span = max(2*st.latency, delay/catchUpShare)
	}
	q.budget.Store(max(int64(q.rate*span.Seconds()), budgetMin))
}

// tick applies the setting, grants the turns that no flush will, and returns the rate.
func (q *queue) tick() (rate float64) {
	st := q.look()
	q.mu.Lock()
	q.setBudget(q.a.o.Now(), st)
	q.turnBytes.Store(max(q.turnBytes.Load()*15/16, turnMin))
	rate = q.rate
	q.mu.Unlock()
	q.drain.Store(int64(float64(st.unflushed) / max(rate, rateMin) * float64(time.Second)))
	q.pump()
	return rate
}

// drainTime is about how long a response may take now because of unflushed bytes. A client that waits for each sends no faster.
func (a *Admission) drainTime() (d time.Duration) {
	for _, q := range a.queues {
		d = max(d, time.Duration(q.drain.Load()))
	}
	return 8 * d
}
