package quota

import (
	"math"
	"time"
)

// A batch cannot be split, so a client may get or send more at once than its quota allows in a whole window. The rate
// forgets those bytes with the window. So counters of bytes also have a token bucket, which keeps them as a debt until the
// quota has paid for them. The throttle time is the longer of the two.

// debtMax limits a debt, in time of the quota. Clients that reconnect instead of waiting would raise it without end.
const debtMax = 10 * time.Minute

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
	return max(d, c.bucket.owed(c.limit))
}

// addBytes counts n bytes that have arrived, and returns the throttle time. t may be nil.
func (c *Counter) addBytes(loop int, n float64, t *Turn, now time.Duration) time.Duration {
	if c.useCredit(loop, n, now) {
		return 0
	}
	c.lock()
	defer c.mu.Unlock()
	c.spend(n, now)
	c.offerCredit(now)
	d := c.waitFor(0, now)
	if t != nil {
		if d > 0 && c.takeSpare(n, t, now) {
			d = 0
		}
		c.chargeShare(n, t, now)
	}
	return c.note(d, now)
}

// waitToSend returns the throttle time of a connection that wants n bytes. More bytes than a window allows need the room of one
// window, because they would exceed the limit every time. To pass the queue, the connection needs tokens for the most
// that it may take. mu must be held.
func (c *Counter) waitToSend(n, atMost float64, t *Turn, now time.Duration) time.Duration {
	if now-c.promisedAt > placeKept {
		c.promised = 0 // a request has ended without Delivered
	}
	d := c.waitFor(min(n, c.most()), now)
	if t.throttledWithin(c.window.span(), now) {
		d = c.bucket.owed(c.limit) // by the rate it would get a burst each time that the last one leaves the window
	}
	switch missing := atMost + c.promised - c.bucket.tokens; {
	case t.waits():
		return c.waitInQueue(atMost, t, now)
	case missing > 0 && c.queue.ahead(t, now), c.promised > c.bucket.tokens && c.promised > 0:
		return max(d, wait(min(missing, c.most())/c.limit), queueStep)
	}
	return d
}

// tryBytes returns the throttle time for a response of n bytes, and counts them if there is none and wanted is true.
func (c *Counter) tryBytes(loop int, n float64, wanted bool, t *Turn, now time.Duration) time.Duration {
	if wanted && !t.waits() && c.useCredit(loop, n, now) {
		return 0
	}
	c.lock()
	defer c.mu.Unlock()
	defer c.sizeResponses(now)
	if d := c.waitToSend(n, n, t, now); !wanted || d > 0 && !c.takeSpare(n, t, now) {
		return c.note(d, now)
	}
	c.send(n, t, now)
	c.offerCredit(now)
	return 0
}

// send counts a response of n bytes. mu must be held.
func (c *Counter) send(n float64, t *Turn, now time.Duration) {
	c.spend(n, now)
	c.chargeShare(n, t, now)
	c.leaveQueue(t)
}

// sizeResponses sets the largest response. While clients are throttled it is the quota of one sample, so that the queue moves on
// quickly. mu must be held.
func (c *Counter) sizeResponses(now time.Duration) {
	most := c.most()
	if c.until > 0 && now < c.until+c.window.span() {
		most = min(most, c.limit*c.window.Length.Seconds())
	}
	c.whole.Store(int32(min(most, math.MaxInt32)))
}

// promise returns the bytes that a connection may be given, and its throttle time; see Client.FetchRoom. A promise is for half
// of the free room at most, so that requests which run at the same time do not each take all of it.
func (c *Counter) promise(t *Turn, now time.Duration) (bytes float64, wait time.Duration) {
	c.lock()
	defer c.mu.Unlock()
	defer c.sizeResponses(now)
	c.withdraw(t)
	if wait = c.note(c.waitToSend(1, c.most(), t, now), now); wait > 0 {
		t.onSpare.Store(true)
		return max(c.spareFor(t, now), 0), wait
	}
	r, over := c.rate.measure(c.window, now)
	bytes = max((min((c.limit-r)*over.Seconds(), c.bucket.tokens)-c.promised)/2, 1)
	if t.waits() {
		bytes = max(bytes, c.limit*c.window.Length.Seconds())
	}
	bytes = math.Floor(min(bytes, math.MaxInt32))
	t.promised.Store(int64(bytes))
	c.promised, c.promisedAt = c.promised+bytes, now
	return bytes, 0
}

// withdraw ends the promise to a connection, and reports whether that was of spare tokens. mu must be held.
func (c *Counter) withdraw(t *Turn) (spare bool) {
	c.promised = max(c.promised-float64(t.promised.Swap(0)), 0)
	return t.onSpare.Swap(false)
}

// deliver counts the n bytes that were sent after promise. A throttled connection that has got none keeps its place.
func (c *Counter) deliver(n float64, t *Turn, now time.Duration) {
	c.lock()
	defer c.mu.Unlock()
	if c.withdraw(t) {
		if n == 0 {
			return
		}
		c.spare.tokens -= n
	}
	c.send(n, t, now)
}
