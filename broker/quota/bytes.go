package quota

import (
	"sync/atomic"
	"time"
)

// A batch cannot be split, so a client may get or send more at once than its quota allows in a whole window. The rate
// forgets those bytes with the window. So counters of bytes also have a token bucket, which keeps them as a debt until the
// quota has paid for them. The throttle time is the longer of the two.

// debtMax limits a debt, in time of the quota. Clients that reconnect instead of waiting would raise it without end.
const debtMax = 10 * time.Minute

// Turn is the claim of one connection to a response with records after it was throttled. Without it, clients that share
// a quota could use all of it for ever, and leave no room for a large batch. The zero Turn has no claim. A Turn is safe
// for concurrent use.
type Turn struct {
	due atomic.Int64 // one more than the time from which the claim holds; 0 if there is none
}

// book makes a claim from a time on, unless there is one.
func (t *Turn) book(from time.Duration) { t.due.CompareAndSwap(0, int64(from)+1) }

func (t *Turn) isDue(now time.Duration) bool {
	due := t.due.Load()
	return due != 0 && int64(now) >= due-1
}

func (t *Turn) end() { t.due.Store(0) }

// most returns the bytes that the rate allows at once. mu must be held.
func (c *Counter) most() float64 { return c.limit * (c.window.span() - c.window.Length).Seconds() }

// spend counts n bytes in the rate and in the bucket. mu must be held.
func (c *Counter) spend(n float64, now time.Duration) {
	c.rate.add(c.window, n, now)
	c.bucket.fill(c.window, c.limit, now)
	c.bucket.tokens = max(c.bucket.tokens-n, -c.limit*debtMax.Seconds())
}

// waitFor returns the throttle time that n more bytes would cause, and does not count them. mu must be held.
func (c *Counter) waitFor(n float64, now time.Duration) time.Duration {
	d := c.charge(n, now)
	c.rate.add(c.window, -n, now)
	c.bucket.fill(c.window, c.limit, now)
	return c.note(max(d, c.bucket.owed(c.limit)), now)
}

// countBytes counts n bytes without a throttle time. The next request gets it.
func (c *Counter) countBytes(n float64, now time.Duration) {
	c.lock()
	defer c.mu.Unlock()
	c.spend(n, now)
}

// addBytes counts n bytes and returns the throttle time.
func (c *Counter) addBytes(loop int, n float64, now time.Duration) time.Duration {
	if c.useCredit(loop, n, now) {
		return 0
	}
	c.lock()
	defer c.mu.Unlock()
	c.spend(n, now)
	c.offerCredit(now)
	return c.waitFor(0, now)
}

// tryBytes returns the throttle time for n bytes, and counts them if there is none and wanted is true. More bytes than
// a window allows need the room of one window, because they would exceed the limit every time.
func (c *Counter) tryBytes(loop int, n float64, wanted bool, now time.Duration) time.Duration {
	if wanted && c.useCredit(loop, n, now) {
		return 0
	}
	c.lock()
	defer c.mu.Unlock()
	d := c.waitFor(min(n, c.most()), now)
	if d == 0 && wanted {
		c.spend(n, now)
		c.offerCredit(now)
	}
	return d
}

// room returns the bytes that may be counted without a throttle time, or the current throttle time.
func (c *Counter) room(now time.Duration) (bytes float64, wait time.Duration) {
	c.lock()
	defer c.mu.Unlock()
	if wait = c.waitFor(0, now); wait > 0 {
		return 0, wait
	}
	r, over := c.rate.measure(c.window, now)
	return min((c.limit-r)*over.Seconds(), c.bucket.tokens), 0
}
