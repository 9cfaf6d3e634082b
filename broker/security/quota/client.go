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
	limits   [clientKinds]float64  // those of counters when the Client was made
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

// Outdated reports whether one of the client's limits has been changed or deleted. Its throttle times have then ended.
func (c *Client) Outdated() bool {
	if c == nil || c.gen == c.table.gen.Load() {
		return false
	}
	now := c.table.Of(nil, c.user, []byte(c.id), c.loop)
	return now == nil || now.limits != c.limits
}

// Produced is ProducedOn without a connection.
func (c *Client) Produced(bytes int, now time.Duration) time.Duration {
	return c.ProducedOn(bytes, nil, now)
}

// ProducedOn counts the bytes of a Produce request. A connection that uses little of the quota is not throttled for the others.
func (c *Client) ProducedOn(bytes int, turn *Turn, now time.Duration) time.Duration {
	if c == nil || c.counters[Produce] == nil {
		return 0
	}
	return c.table.use(c.counters[Produce], func(n *Counter) time.Duration { return n.addBytes(c.loop, float64(bytes), turn, now) })
}

// FetchMost returns the most bytes that one Fetch may ask for: the quota of a whole window, or of one sample while it is used up.
func (c *Client) FetchMost() int32 {
	if c == nil || c.counters[Fetch] == nil {
		return math.MaxInt32
	}
	return c.counters[Fetch].whole.Load()
}

// Fetched is FetchedWithin without a limit for the throttle time.
func (c *Client) Fetched(bytes int, turn *Turn, now time.Duration) time.Duration {
	return c.FetchedWithin(bytes, turn, math.MaxInt64, now)
}

// FetchedWithin counts the bytes of a response to Fetch. They are not counted if the client is throttled, because it gets an
// empty response. The caller must then pause the connection for the throttle time, which is at most longest.
func (c *Client) FetchedWithin(bytes int, turn *Turn, longest, now time.Duration) (wait time.Duration) {
	if c == nil {
		return 0
	}
	if !turn.waits() { // otherwise the client's other requests could keep its Fetch in overtime for ever
		wait = c.Overtime(now)
	}
	if n := c.counters[Fetch]; n != nil {
		wait = max(wait, c.table.use(n, func(n *Counter) time.Duration {
			return min(n.tryBytes(c.loop, float64(bytes), wait == 0, turn, now), longest)
		}))
	}
	if wait > 0 {
		turn.book(now)
	} else if turn.waits() {
		turn.since.Store(0)
	}
	return min(wait, longest)
}

// FetchRoom returns how many bytes of records a client may be given now, for responses that cannot be emptied once they
// have records. Delivered must follow. One batch may exceed the bytes, unless the client has a throttle time. That is at most
// longest, and applies only if no batch fits.
func (c *Client) FetchRoom(turn *Turn, longest, now time.Duration) (bytes int, wait time.Duration) {
	if c == nil || c.counters[Fetch] == nil {
		return math.MaxInt32, 0
	}
	var room float64
	wait = c.table.use(c.counters[Fetch], func(n *Counter) time.Duration {
		room, wait = n.promise(turn, now)
		return min(wait, longest)
	})
	if wait > 0 {
		turn.book(now)
	}
	return int(min(room, math.MaxInt32)), wait
}

// Delivered counts the bytes of a response that is sent whatever the quota. They are 0 if there were no records.
func (c *Client) Delivered(bytes int, turn *Turn, now time.Duration) {
	if c == nil || c.counters[Fetch] == nil {
		return
	}
	c.table.use(c.counters[Fetch], func(n *Counter) time.Duration {
		n.deliver(float64(bytes), turn, now)
		return 0
	})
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
