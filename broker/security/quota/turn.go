package quota

import (
	"sync/atomic"
	"time"
)

// Connections that share a used-up quota of bytes are served by two rules.
//
// The heavy ones form a queue. Only the one that has waited longest may make a debt, and only when the last debt is paid. So all
// of them together are never more than one response ahead of the quota, and a batch of any size gets through.
//
// A light one, which uses at most lightShare of the quota, is not throttled while Counter.spare has tokens for it. Its bytes
// count like all others, so the heavy ones pay for them.
const (
	lightShare = 0.05
	spareShare = 0.1 // of the quota, for all light connections together
	// placeKept is how long the first of the queue may be late before others pass it. It may have closed its connection.
	placeKept = time.Second
	// queueStep is the shortest throttle time of a connection that waits for another one.
	queueStep = 20 * time.Millisecond
)

// Turn is the state of one connection among those that share its quota of bytes. The zero Turn is that of a new connection.
// A Turn is safe for concurrent use.
type Turn struct {
	since    atomic.Int64 // one more than the time since which the connection has waited; 0 if it does not wait
	lastWait atomic.Int64 // one more than the time when it was last throttled; 0 if it never was
	paidAt   atomic.Int64 // when lightShare of the quota will have paid for the connection's bytes
	promised atomic.Int64 // its part of Counter.promised
	onSpare  atomic.Bool  // FetchRoom has offered it tokens of Counter.spare
}

// book puts the connection at the end of the queue, unless it is in it.
func (t *Turn) book(now time.Duration) {
	t.since.CompareAndSwap(0, int64(now)+1)
	t.lastWait.Store(int64(now) + 1)
}

// throttledWithin reports whether the connection was throttled in the last d.
func (t *Turn) throttledWithin(d, now time.Duration) bool {
	last := t.lastWait.Load()
	return last != 0 && now-time.Duration(last) < d
}

func (t *Turn) waits() bool { return t.since.Load() != 0 }

// queue is what a Counter knows of the connections that wait. It has no list, because they may close without notice: each one
// that asks again takes the first place if it has waited longer than its holder.
type queue struct {
	first    int64         // Turn.since of the holder; 0 if there is none
	expected time.Duration // when the holder asks again
}

// ahead reports whether another connection has waited longer.
func (q *queue) ahead(t *Turn, now time.Duration) bool {
	return q.first != 0 && now <= q.expected+placeKept && (!t.waits() || q.first < t.since.Load())
}

// waitInQueue returns the throttle time of a connection that is in the queue and wants n bytes. mu must be held, and the bucket filled.
func (c *Counter) waitInQueue(n float64, t *Turn, now time.Duration) time.Duration {
	free := c.bucket.tokens - c.promised
	debt := wait(-free / c.limit)
	switch {
	case free >= n:
		return 0
	case c.queue.ahead(t, now):
		return max(debt, min(c.queue.expected-now, placeKept)) + queueStep
	}
	c.queue = queue{t.since.Load(), now + debt}
	return debt
}

// leaveQueue ends the wait of a connection. mu must be held.
func (c *Counter) leaveQueue(t *Turn) {
	if t.since.Swap(0) == c.queue.first {
		c.queue = queue{}
	}
}

// chargeShare counts n bytes against the connection's light share. mu must be held.
func (c *Counter) chargeShare(n float64, t *Turn, now time.Duration) {
	paid := max(time.Duration(t.paidAt.Load()), now) + wait(n/(lightShare*c.limit))
	t.paidAt.Store(int64(min(paid, now+debtMax)))
}

// spareFor returns the bytes that a connection may have although the quota is used up. They are negative for a heavy one. mu
// must be held.
func (c *Counter) spareFor(t *Turn, now time.Duration) float64 {
	c.spare.fill(c.window, spareShare*c.limit, now)
	unpaid := max(time.Duration(t.paidAt.Load())-now, 0)
	return min(c.spare.tokens, lightShare*c.limit*(c.window.span()-unpaid).Seconds())
}

// takeSpare takes n spare tokens if the connection may have them, and reports that. mu must be held.
func (c *Counter) takeSpare(n float64, t *Turn, now time.Duration) bool {
	if n > c.spareFor(t, now) {
		return false
	}
	c.spare.tokens -= n
	return true
}
