package quota

import (
	"math"
	"time"
)

// Client has the counters for the requests of one user and client id. It is immutable and safe for concurrent use.
// The nil Client has no quotas. Methods that return a time return the throttle time, 0 for none.
type Client struct {
	table    *Table
	gen      uint64 // generation of the table's limits
	user, id string
	loop     int                   // the event loop of its connection
	counters [clientKinds]*Counter // nil for kinds without a quota
}

// current reports whether the table would return the same counters.
func (c *Client) current(gen uint64) bool {
	if c.gen != gen {
		return false
	}
	for _, n := range c.counters {
		if n != nil && n.gone.Load() {
			return false
		}
	}
	return true
}

// Produced counts the bytes of a Produce request.
func (c *Client) Produced(bytes int, now time.Duration) time.Duration {
	if c == nil || c.counters[Produce] == nil {
		return 0
	}
	return c.table.use(c.counters[Produce], func(n *Counter) time.Duration { return n.addBytes(c.loop, float64(bytes), now) })
}

// FetchMost returns the most bytes that one Fetch may ask for: the quota of a whole window.
func (c *Client) FetchMost() int32 {
	if c == nil || c.counters[Fetch] == nil {
		return math.MaxInt32
	}
	return c.counters[Fetch].whole.Load()
}

// Fetched counts the bytes of a response to Fetch. They are not counted if the client is throttled, because it gets an
// empty response. The caller must then pause the connection for the throttle time: its next response always passes.
func (c *Client) Fetched(bytes int, turn *Turn, now time.Duration) time.Duration {
	if c == nil {
		return 0
	}
	if turn.isDue(now) {
		c.Delivered(bytes, turn, now)
		return 0
	}
	wait := c.Overtime(now)
	if n := c.counters[Fetch]; n != nil {
		wait = max(wait, c.table.use(n, func(n *Counter) time.Duration { return n.tryBytes(c.loop, float64(bytes), wait == 0, now) }))
	}
	if wait > 0 {
		turn.book(now)
	}
	return wait
}

// FetchRoom returns how many bytes of records a client may be given now, for responses that cannot be emptied once they
// have records. One batch may exceed that. If there is no room, wait is the throttle time, at most longest.
func (c *Client) FetchRoom(turn *Turn, longest, now time.Duration) (bytes int, wait time.Duration) {
	if c == nil || c.counters[Fetch] == nil {
		return math.MaxInt32, 0
	}
	var room float64
	c.table.use(c.counters[Fetch], func(n *Counter) time.Duration {
		room, wait = n.room(now)
		return 0 // the turn decides below whether the client is throttled
	})
	if wait == 0 || turn.isDue(now) {
		return int(min(max(room, 1), math.MaxInt32)), 0
	}
	turn.book(now + wait)
	return 0, c.table.tell(Fetch, min(wait, longest))
}

// Delivered counts the bytes of a response that is sent whatever the quota. That uses the connection's turn.
func (c *Client) Delivered(bytes int, turn *Turn, now time.Duration) {
	if c == nil {
		return
	}
	turn.end()
	if n := c.counters[Fetch]; n != nil {
		c.table.use(n, func(n *Counter) time.Duration {
			n.countBytes(float64(bytes), now)
			return 0
		})
	}
}

// Timed reports whether the client has a quota for request time.
func (c *Client) Timed() bool { return c != nil && c.counters[RequestTime] != nil }

// Took counts the time for which a request used a thread.
func (c *Client) Took(d, now time.Duration) {
	if c.Timed() {
		c.table.use(c.counters[RequestTime], func(n *Counter) time.Duration {
			n.count(c.loop, 100*d.Seconds(), now)
			return 0
		})
	}
}

// Overtime returns the throttle time for the time that the client's requests have used.
func (c *Client) Overtime(now time.Duration) time.Duration {
	if !c.Timed() || c.counters[RequestTime].useCredit(c.loop, 0, now) {
		return 0
	}
	return c.table.use(c.counters[RequestTime], func(n *Counter) time.Duration { return n.add(0, now) })
}

// Mutate counts partitions that a request creates or deletes. If a strict quota throttles the client, it counts none,
// and the request must be refused. Otherwise they are counted in any case.
func (c *Client) Mutate(partitions int, strict bool, now time.Duration) time.Duration {
	if c == nil || c.counters[Mutations] == nil {
		return 0
	}
	return c.table.use(c.counters[Mutations], func(n *Counter) time.Duration { return n.take(float64(partitions), strict, now) })
}
