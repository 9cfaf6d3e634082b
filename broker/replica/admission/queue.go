package admission

import (
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/capacity"
)

const (
	// turnMin is the least queue.turnBytes. It exceeds narrowBytes, so that a flow whose other bytes wait in its socket counts as wide.
	turnMin = narrowBytes + 1<<10
	// floorShare divides the flushed bytes into the part that the waiting flows of each rank get whatever else fills the WAL.
	floorShare = 6
	// A device with a latency below fullDelayFrom is full with a shorter queue, and one above fullDelayUpTo has large commits in less
	// time. The delay shrinks in proportion to both. leastDelayShare divides it into its least part, which is also that of replicas that
	// catch up.
	fullDelayFrom, fullDelayUpTo = 1100 * time.Microsecond, 125e6
	leastDelayShare              = 4
	// stuckAfter is the time without a flush after which waiting flows go on.
	stuckAfter = 2 * time.Second
)

// rank orders the heavy flows. Those of a rank go on only while none of the rank before waits, except for their floor.
type rank uint8

const (
	awaited rank = iota // connections, and the streams of replicas that are in sync
	lagging             // the streams of replicas that catch up
	ranks
)

// queue has the heavy flows that wait for one device.
type queue struct {
	a      *Admission
	shards []Shard

	// turnBytes is the size of a turn, unless the flow has less or its next batch is larger. It follows the largest batches, up to the
	// budget: a flow is not in the queue while its next requests are read, so it cannot make up for small turns by more of them.
	turnBytes atomic.Int64
	granted   [ranks]atomic.Int64 // bytes of the turns that have not settled
	waiting   [ranks]atomic.Int32 // flows.len
	drain     atomic.Int64        // nanoseconds that the unflushed bytes needed at the last tick

	mu    sync.Mutex
	flows [ranks]waiters
	owed  [ranks]int64 // the floor that has accrued
	// The last flush that was seen while flows waited.
	flushedAt time.Duration
	flushed   uint64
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

// state is the load of all shards of a device.
type state struct {
	used    int64 // bytes that are unflushed or granted
	flushed uint64
	tight   bool
	model   *capacity.Model
}

func (q *queue) look() (st state) {
	for _, s := range q.shards {
		l := s.Load()
		st = state{st.used + l.Unflushed, st.flushed + l.Flushed, st.tight || l.Tight, l.Model}
	}
	st.used, st.flushed = st.used*q.a.o.Magnify+q.grantedBytes(), st.flushed*uint64(q.a.o.Magnify)
	return st
}

func (q *queue) grantedBytes() int64 { return q.granted[awaited].Load() + q.granted[lagging].Load() }

func (q *queue) waiters() int { return int(q.waiting[awaited].Load() + q.waiting[lagging].Load()) }

// budget returns the bytes that may be unflushed when a flow of a rank appends. They take a share of the delay and a little more than a
// latency. On a slow device they take somewhat less than two latencies: a light request waits for a place among the commit groups
// besides. Lagging flows get the least share, unless the waits for a journal would then leave the device idle. There is always room for
// two turns.
func (q *queue) budget(r rank, m *capacity.Model) int64 {
	latency := m.Latency(capacity.Commits)
	target := func(share float64) time.Duration {
		delay := time.Duration(float64(q.a.delay.Load()) * share)
		return max(delay+time.Duration(float64(latency*5/4)*share), latency*7/4+delay/leastDelayShare)
	}
	const least = 1.0 / leastDelayShare
	wait := target(min(max(float64(latency)/float64(fullDelayFrom)*min(fullDelayUpTo/float64(m.Rate()), 1), least), 1))
	if r == lagging {
		wait = min(wait, max(target(least), latency*5/2))
	}
	return max(m.Limit(capacity.Commits, wait), 2*turnMin)
}

// fits reports whether the device has room for most of so many bytes. More than the budget pass when little else is left. During a probe its
// limit holds instead. A flow with a turn may have more, so the room behind it is not given to the next rank.
func (q *queue) fits(r rank, bytes int64, st state) bool {
	if st.tight || r == lagging && (q.waiting[awaited].Load() > 0 || q.granted[awaited].Load() > 0) {
		return false
	}
	if st.model.Probe(capacity.Commits, st.used-q.grantedBytes()); st.model.Probing(capacity.Commits) {
		return st.used <= st.model.ProbeLimit(capacity.Commits)
	}
	budget := q.budget(r, st.model)
	return st.used+bytes/2 <= budget || st.used <= budget/4
}

// await adds a flow, which may get its turn at once.
func (q *queue) await(f *Flow, bytes int64, now time.Duration, ready func()) {
	st := q.look()
	q.mu.Lock()
	if f.queue != q {
		f.changeTo(q)
	}
	f.bytes, f.since, f.ready = bytes, now, ready
	if turn := min(bytes, q.budget(f.rank, st.model)); turn > q.turnBytes.Load() {
		q.turnBytes.Store(turn)
	}
	if q.waiters() == 0 {
		q.flushedAt, q.flushed = now, st.flushed
	}
	q.flows[f.rank].add(f)
	q.waiting[f.rank].Add(1)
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
	for q.waiters() > 0 {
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
	now, st := q.a.o.Now(), q.look()
	q.observe(now, st)
	free := !q.a.holds.Load() || now-q.flushedAt > stuckAfter
	for r := range ranks {
		if q.flows[r].len() == 0 {
			continue
		}
		f := q.flows[r].next()
		bytes := max(f.bytes, min(f.queued.Load(), q.turnBytes.Load()))
		if !free && !q.fits(r, bytes, st) && !q.owes(r, bytes, st) {
			continue
		}
		q.flows[r].remove(f, bytes)
		q.granted[r].Add(bytes)
		q.waiting[r].Add(-1)
		q.owed[r] = max(q.owed[r]-bytes, 0)
		ready, f.ready, f.waited = f.ready, nil, now-f.since
		if q.a.held.Add(int64(f.waited)); !f.stream {
			q.a.producersHeld.Add(int64(f.waited))
		}
		q.a.waits.Add(1)
		f.granted.Store(bytes)
		return ready
	}
	return nil
}

// owes reports whether the floor of a rank lets so many bytes pass. During a probe it has as much room again as the other flows. mu must be
// held.
func (q *queue) owes(r rank, bytes int64, st state) bool {
	return !st.tight && q.owed[r] >= bytes && (!st.model.Probing(capacity.Commits) || st.used <= 2*st.model.ProbeLimit(capacity.Commits))
}

// observe notes a flush, and adds to the floors of the flows that wait. Of earlier flushes, one turn is kept. A probe halves the flushed
// bytes, so it doubles the share of lagging flows that wait behind others. mu must be held.
func (q *queue) observe(now time.Duration, st state) {
	if st.flushed == q.flushed {
		return
	}
	for r := range ranks {
		share := uint64(floorShare)
		if r == lagging && q.flows[awaited].len() > 0 && st.model.Probing(capacity.Commits) {
			share /= 2
		}
		if q.flows[r].len() > 0 && !st.tight {
			q.owed[r] = min(q.owed[r], max(q.flows[r].next().bytes, q.turnBytes.Load())) + int64((st.flushed-q.flushed)/share)
		}
	}
	q.flushedAt, q.flushed = now, st.flushed
}

// drains reports whether flows wait for a probe. Light flows may be silent meanwhile only because they wait behind the same bytes.
func (q *queue) drains() bool { return q.waiters() > 0 && q.look().model.Probing(capacity.Commits) }

// tick grants the turns that no flush will, and returns the rate that the device has for commits.
func (q *queue) tick() (rate int64) {
	st := q.look()
	q.mu.Lock()
	q.turnBytes.Store(max(q.turnBytes.Load()*15/16, turnMin))
	q.mu.Unlock()
	if !q.a.holds.Load() {
		st.model.Abandon(capacity.Commits)
	}
	rate = st.model.RateFor(capacity.Commits)
	q.drain.Store(int64(float64(st.used) / float64(max(rate, rateMin)) * float64(time.Second)))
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
