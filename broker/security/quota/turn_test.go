package quota

import (
	"fmt"
	"testing"
	"time"
)

// paced is a connection that wants one batch a second, and notes its longest wait for one.
func paced(c *connection, longest *time.Duration) *connection {
	var last time.Duration
	return &connection{ask: func(now time.Duration) (int, time.Duration) {
		*longest = max(*longest, now-last)
		bytes, wait := c.ask(now)
		if bytes > 0 {
			last, wait = now, max(wait, time.Second)
		}
		return bytes, wait
	}}
}

func TestConnectionsThatShareAQuotaKeepItsRateAndTakeTurns(t *testing.T) {
	for api, connect := range connectionKinds {
		for _, tc := range []struct{ connections, size int }{{2, 100_000}, {24, 15_000}, {24, 250_000}, {24, 700_000}, {200, 100_000}} {
			t.Run(fmt.Sprint(api, tc), func(t *testing.T) {
				if testing.Short() && tc.connections > 100 {
					t.Skip("takes many seconds under the race detector")
				}
				c, sent, ahead := limitedClient(), 0, 0
				var all []*connection
				for range tc.connections {
					heavy := connect(c, tc.size)
					all = append(all, &connection{ask: func(now time.Duration) (int, time.Duration) {
						bytes, wait := heavy.ask(now)
						sent += bytes
						ahead = max(ahead, sent-int(testRate*now.Seconds()))
						return bytes, wait
					}})
				}
				var silence time.Duration
				total := compete(append(all, paced(connect(c, 200), &silence))...)

				allowed := 13*testRate + tc.size
				if api == "Produce" { // the broker cannot throttle a request before it has read it
					allowed += tc.connections * tc.size
				}
				if quota := testRate * int(testTime.Seconds()); ahead > allowed || total < quota*9/10 {
					t.Errorf("the connections were %d bytes ahead of the quota, and got %d of its %d bytes", ahead, total, quota)
				}
				if silence > 2*time.Second {
					t.Errorf("the quiet connection has waited for %v", silence)
				}
				for i, c := range all {
					if c.bytes < total/tc.connections/3 {
						t.Fatalf("connection %d got %d of %d bytes", i, c.bytes, total)
					}
				}
			})
		}
	}
}

func TestShareFetchesAtTheSameTimeDivideTheRoom(t *testing.T) {
	c, total := limitedClient(), 0
	for range 24 {
		if room, wait := c.FetchRoom(new(Turn), time.Second, 0); wait == 0 {
			total += room
		}
	}
	if total > 11*testRate || total < 9*testRate {
		t.Errorf("%d bytes were allowed, and a window has %d", total, 10*testRate)
	}
}

func TestTheQueueMovesOnWithoutAClosedConnection(t *testing.T) {
	c := limitedClient()
	var closed, next Turn
	c.Delivered(20*testRate, new(Turn), 0)
	for range 2 {
		c.Fetched(20*testRate, &closed, 0)
	}
	now := time.Second
	for wait := time.Second; wait > 0 && now < time.Minute; now += wait {
		wait = c.FetchedWithin(20*testRate, &next, 5*time.Second, now)
	}
	if debt := 9 * time.Second; now < debt || now > debt+2*placeKept {
		t.Errorf("the second connection was served after %v", now)
	}
}

func TestOnlyAChangeOfItsOwnLimitsEndsAThrottleTime(t *testing.T) {
	alice, bob := Entity{User: Named("alice")}, Entity{User: Named("bob")}
	for name, limits := range map[string]map[Kind]float64{"deleted": nil, "raised": {Produce: 2000}} {
		q := only(Produce, alice, 1000)
		c := q.Of(nil, "alice", nil, 0)
		c.Produced(100_000, 0)
		if q.Set(bob, map[Kind]float64{Produce: 1}); c.Outdated() || len(q.Waiting(0)) != 1 {
			t.Error("the quota of another user has ended the throttle time")
		}
		if q.Set(alice, limits); len(q.Waiting(0)) != 0 || !c.Outdated() {
			t.Errorf("the client is still throttled after its quota was %s", name)
		}
	}
}

func TestAClientIsListedBetweenTwoThrottleTimes(t *testing.T) {
	q := only(Produce, Entity{User: Default}, 1000)
	end := q.Of(nil, "alice", nil, 0).Produced(11_000, 0)
	q.Of(nil, "bob", nil, 0).Produced(1, 0)
	if w := q.WaitingSince(end-time.Minute, end+time.Second); len(w) != 1 || w[0].Left != 0 {
		t.Errorf("soon after its throttle time: %+v", w)
	}
	if w := q.WaitingSince(end, end+time.Second); len(w) != 0 {
		t.Errorf("later: %+v", w)
	}
}

func TestAThrottledConsumerGetsAnEvenRate(t *testing.T) {
	const size, period = testRate / 3, 5 * time.Second
	c, bytes := connectionKinds["Fetch"](limitedClient(), size), map[time.Duration]int{}
	for now := time.Duration(0); now < time.Minute; {
		n, wait := c.ask(now)
		bytes[now/period] += n
		now += wait + 20*time.Millisecond
	}
	for i := range time.Minute/period - 1 {
		if n := bytes[i+1]; n < 4*testRate || n > 6*testRate {
			t.Errorf("%d bytes in the five seconds from %v", n, (i+1)*period)
		}
	}
}
