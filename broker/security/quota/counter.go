package quota

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Counter counts the use of all clients that share one quota.
//
// If the rate R over a window W exceeds the limit Q, the throttle time is (R-Q)/Q x W: the rate is Q after it. For
// request time and connections it is at most one sample. Mutations use a token bucket instead, because a rate would
// throttle a client for the whole window after it has created one large topic. Bytes use both: see bytes.go.
type Counter struct {
	kind   Kind
	who    Entity
	rule   Entity // the entity whose limit applies; Table.mu guards it
	window Window
	gone   atomic.Bool // dropped: the next request gets another counter
	credit atomic.Pointer[credit]
	whole  atomic.Int32 // see sizeResponses; for readers without mu

	mu     sync.Mutex // guards what follows; taken with lock
	limit  float64
	rate   rate
	bucket bucket
	until  time.Duration // end of the last throttle time that a client got

	// These share a quota of bytes between its connections; see turn.go.
	queue      queue
	spare      bucket
	promised   float64 // bytes that FetchRoom has allowed, and Delivered has not counted yet
	promisedAt time.Duration

	calls      int // requests since callsSince; see offerCredit
	callsSince time.Duration
}

// charge counts n and returns the throttle time. mu must be held.
func (c *Counter) charge(n float64, now time.Duration) time.Duration {
	c.rate.add(c.window, n, now)
	r, over := c.rate.measure(c.window, now)
	if r <= c.limit {
		return 0
	}
	d := excess(r, c.limit, over)
	if c.kind == RequestTime || c.kind == Connections {
		d = min(d, c.window.Length)
	}
	return d
}

// count counts n without a throttle time. The next request gets it.
func (c *Counter) count(loop int, n float64, now time.Duration) {
	if c.useCredit(loop, n, now) {
		return
	}
	c.lock()
	defer c.mu.Unlock()
	c.rate.add(c.window, n, now)
	c.offerCredit(now)
}

// add counts n and returns the throttle time.
func (c *Counter) add(n float64, now time.Duration) time.Duration {
	c.lock()
	defer c.mu.Unlock()
	return c.note(c.charge(n, now), now)
}

// try counts n unless that exceeds the limit.
func (c *Counter) try(n float64, now time.Duration) time.Duration {
	c.lock()
	defer c.mu.Unlock()
	d := c.charge(n, now)
	if d > 0 {
		c.rate.add(c.window, -n, now)
	}
	return c.note(d, now)
}

// take takes n tokens. If strict is true and tokens are missing, it takes none.
func (c *Counter) take(n float64, strict bool, now time.Duration) time.Duration {
	c.lock()
	defer c.mu.Unlock()
	c.bucket.fill(c.window, c.limit, now)
	if strict && c.bucket.tokens < 0 {
		return c.note(c.bucket.owed(c.limit), now)
	}
	c.bucket.tokens -= n
	if strict {
		return 0
	}
	return c.note(c.bucket.owed(c.limit), now)
}

// note records the end of a throttle time.
func (c *Counter) note(d, now time.Duration) time.Duration {
	if d > 0 {
		c.until = max(c.until, now+d)
	}
	return d
}

// drop marks the counter as gone if it is spent, and reports that. Both happen under mu, so Table.use sees the mark
// after every later charge.
func (c *Counter) drop(now time.Duration, short bool) bool {
	c.lock()
	defer c.mu.Unlock()
	if !c.spent(now, short) {
		return false
	}
	c.gone.Store(true)
	return true
}

// spent reports whether the counter has the same effect as a new one. Unless short is true, no client may be
// throttled by it any more either. mu must be held.
func (c *Counter) spent(now time.Duration, short bool) bool {
	switch {
	case c.until > now && !short:
		return false
	case c.kind == Mutations:
		return c.bucket.full(c.window, c.limit, now)
	case c.bucket.used && !short && !c.bucket.full(c.window, c.limit, now):
		return false
	default:
		return c.rate.idle(c.window, now)
	}
}

// setLimit sets the limit. A debt of bytes ends with the limit under which it was made.
func (c *Counter) setLimit(limit float64) {
	c.lock()
	defer c.mu.Unlock()
	if limit == c.limit {
		return
	}
	if c.kind != Mutations {
		c.bucket, c.spare, c.queue = bucket{}, bucket{}, queue{}
	}
	c.limit, c.until = limit, 0
	c.whole.Store(int32(min(c.most(), math.MaxInt32)))
}
