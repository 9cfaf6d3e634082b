package quota

import (
	"testing"
	"time"
)

// A request gets its counters when it arrives, and is charged later: by a worker, or when a Fetch has waited for records.
func TestUseCountsIfTheCounterExpiresDuringTheRequest(t *testing.T) {
	const now = time.Minute
	fetch := func(c *Client) time.Duration { return c.Fetched(900, new(Turn), now) }
	produce := func(c *Client) time.Duration { return c.Produced(900, now) }
	mutate := func(c *Client) time.Duration { return c.Mutate(2000, true, now) }
	for name, tc := range map[string]struct {
		kind  Kind
		first func(*Client)
		next  func(*Client) time.Duration
	}{
		"produce":   {Produce, func(c *Client) { produce(c) }, produce},
		"fetch":     {Fetch, func(c *Client) { fetch(c) }, fetch},
		"mutations": {Mutations, func(c *Client) { mutate(c) }, mutate},
		"share fetch": {Fetch, func(c *Client) { c.Delivered(2000, new(Turn), now) }, func(c *Client) time.Duration {
			_, wait := c.FetchRoom(new(Turn), time.Minute, now)
			return wait
		}},
		"request time": {RequestTime, func(c *Client) { c.Took(20*time.Second, now) }, func(c *Client) time.Duration { return c.Overtime(now) }},
	} {
		throttle := func(expire bool) time.Duration {
			window := Window{Samples: 11, Length: time.Second}
			table := New(window, window)
			table.Set(Entity{ClientID: Default}, map[Kind]float64{tc.kind: 100})
			c := table.Of(nil, "user", []byte("id"), 0)
			if expire {
				table.Expire(now)
			}
			tc.first(c)
			return tc.next(table.Of(c, "user", []byte("id"), 0))
		}
		if got, want := throttle(true), throttle(false); got != want || want == 0 {
			t.Errorf("%s: the next request is throttled for %v, and for %v if no counter expires", name, got, want)
		}
	}
}
