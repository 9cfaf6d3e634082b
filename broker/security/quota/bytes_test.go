package quota

import (
	"fmt"
	"testing"
	"time"
)

const (
	testRate = 50_000
	testTime = time.Hour
)

// connection is a client that asks again as soon as it may. ask returns the bytes that passed, and the throttle time.
type connection struct {
	ask   func(now time.Duration) (bytes int, wait time.Duration)
	next  time.Duration
	bytes int
}

// connectionKinds makes connections that move batches of one size, for each API that counts bytes.
var connectionKinds = map[string]func(c *Client, size int) *connection{
	"Produce": func(c *Client, size int) *connection {
		var turn Turn
		return &connection{ask: func(now time.Duration) (int, time.Duration) { return size, c.ProducedOn(size, &turn, now) }}
	},
	"Fetch": func(c *Client, size int) *connection {
		var turn Turn
		return &connection{ask: func(now time.Duration) (int, time.Duration) {
			if wait := c.FetchedWithin(size, &turn, 5*time.Second, now); wait > 0 {
				return 0, wait
			}
			return size, 0
		}}
	},
	"ShareFetch": func(c *Client, size int) *connection {
		var turn Turn
		return &connection{ask: func(now time.Duration) (int, time.Duration) {
			if room, wait := c.FetchRoom(&turn, time.Second, now); wait > 0 && room < size {
				c.Delivered(0, &turn, now)
				return 0, wait
			}
			c.Delivered(size, &turn, now)
			return size, 0
		}}
	},
}

func limitedClient() *Client {
	q := New(DefaultWindow, DefaultWindow)
	q.Set(Entity{User: Default}, map[Kind]float64{Produce: testRate, Fetch: testRate})
	return q.Of(nil, "alice", nil, 0)
}

// compete runs connections for testTime, and returns the bytes of all of them.
func compete(all ...*connection) (total int) {
	for now := time.Duration(0); now < testTime; now += 50 * time.Millisecond {
		for _, c := range all {
			if now >= c.next {
				bytes, wait := c.ask(now)
				c.bytes, c.next, total = c.bytes+bytes, now+wait, total+bytes
			}
		}
	}
	return total
}

// wantRate checks bytes against the quota of testTime. A window and the last batch of each connection come on top.
func wantRate(t *testing.T, total, lastBatches int) {
	t.Helper()
	quota := testRate * int(testTime.Seconds())
	if total > quota+11*testRate+lastBatches || total < quota*6/10 {
		t.Errorf("%d bytes passed, and the quota is %d", total, quota)
	}
}

func TestBatchesOfEverySizePassAtTheRateOfTheQuota(t *testing.T) {
	for api, connect := range connectionKinds {
		for _, size := range []int{10_000, 499_000, 560_000, 700_000, 5_000_000} {
			t.Run(fmt.Sprint(api, size), func(t *testing.T) {
				wantRate(t, compete(connect(limitedClient(), size)), size)
			})
		}
	}
}

func TestALargeBatchPassesBesideClientsThatUseTheWholeQuota(t *testing.T) {
	const small, size = 100_000, 700_000
	for _, api := range []string{"Fetch", "ShareFetch"} {
		t.Run(api, func(t *testing.T) {
			c := limitedClient()
			var all []*connection
			for range 5 {
				all = append(all, connectionKinds["Fetch"](c, small))
			}
			large := connectionKinds[api](c, size)
			wantRate(t, compete(append(all, large)...), 5*small+size)
			if large.bytes < 20*size {
				t.Errorf("%d large batches passed in an hour", large.bytes/size)
			}
		})
	}
}

// A client whose request times out during a long throttle time comes back on a new connection, without a turn.
func TestALargeBatchPassesForAClientThatWasPolling(t *testing.T) {
	var now time.Duration
	c := limitedClient()
	for ; now < time.Minute; now += 300 * time.Millisecond {
		want(t, "an empty response", c.Fetched(0, new(Turn), now), 0)
	}
	var turn Turn
	want(t, "100 seconds of the quota", c.Fetched(100*testRate, &turn, now), 0)
	want(t, "after the window", c.Fetched(1, &turn, now+19*time.Second), 70*time.Second)
}

func TestADebtOutlastsTheWindowAndHasAnEnd(t *testing.T) {
	c := limitedClient()
	var turn Turn
	c.Delivered(1e9, &turn, 0)
	c.table.Expire(time.Minute)
	c = c.table.Of(c, "alice", nil, 0)
	want(t, "after a minute", c.Fetched(1, &turn, time.Minute), debtMax-time.Minute)
	c.table.Set(Entity{User: Default}, map[Kind]float64{Fetch: testRate + 1})
	c = c.table.Of(c, "alice", nil, 0)
	want(t, "with another quota", c.Fetched(1, new(Turn), time.Minute), 0)
}
