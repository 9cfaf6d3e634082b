package quota

import (
	"math"
	"sync"
	"testing"
	"time"
)

// sharers returns the clients of four loops that share the quotas of one user.
func sharers(limits map[Kind]float64) (all []*Client) {
	q := New(DefaultWindow, DefaultWindow)
	q.Set(Entity{User: Default}, limits)
	for loop := range 4 {
		all = append(all, q.Of(nil, "alice", nil, loop))
	}
	return all
}

// counted returns all that a counter has counted in its window.
func counted(c *Counter, now time.Duration) float64 {
	c.lock()
	defer c.mu.Unlock()
	perSecond, over := c.rate.measure(c.window, now)
	return math.Round(perSecond * over.Seconds())
}

func TestABusyCounterBelowItsLimitNeedsNoLock(t *testing.T) {
	clients := sharers(map[Kind]float64{Produce: 1e9, Fetch: 1e9, RequestTime: 1e6})
	var turn Turn
	request := func(c *Client) {
		c.Took(10*time.Millisecond, 0)
		want(t, "a request", c.Produced(100, 0)+c.Fetched(min(100, int(c.FetchMost())), &turn, 0), 0)
	}
	for range creditCalls {
		request(clients[0])
	}
	counters := clients[0].counters[:Mutations]
	for _, c := range counters {
		c.mu.Lock()
	}
	for i := range 1000 {
		request(clients[i%len(clients)])
	}
	for kind, c := range counters {
		c.mu.Unlock()
		each := [...]float64{Produce: 100, Fetch: 100, RequestTime: 1}[kind]
		if n := counted(c, 0); n != each*(creditCalls+1000) {
			t.Errorf("%v: %v was counted for %d requests of %v", Kind(kind), n, creditCalls+1000, each)
		}
	}
}

func TestCreditDoesNotDelayTheFirstThrottleTime(t *testing.T) {
	const limit, size = 1e6, 1000
	clients := sharers(map[Kind]float64{Produce: limit})
	passed := 0
	for clients[passed%len(clients)].Produced(size, 0) == 0 {
		passed++
	}
	if clients[0].counters[Produce].credit.Load() == nil {
		t.Fatal("no credit was given: this tests nothing")
	}
	if most := int(10 * limit / size); passed != most {
		t.Errorf("%d requests passed, and the window allows %d", passed, most)
	}
}

func TestNoUseOfCreditIsLostToASettlement(t *testing.T) {
	const requests = 20_000
	clients := sharers(map[Kind]float64{Produce: 1e9})
	var all sync.WaitGroup
	for _, c := range clients {
		all.Go(func() {
			for i := range requests {
				if c.Produced(7, 0); i%100 == 0 {
					counted(c.counters[Produce], 0)
				}
			}
		})
	}
	all.Wait()
	if n := counted(clients[0].counters[Produce], 0); n != float64(7*requests*len(clients)) {
		t.Errorf("%v bytes were counted, want %d", n, 7*requests*len(clients))
	}
}

func TestALowerLimitWithdrawsCredit(t *testing.T) {
	c := sharers(map[Kind]float64{Produce: 1e9})[0]
	for range 2 * creditCalls {
		c.Produced(1000, 0)
	}
	c.table.Set(Entity{User: Default}, map[Kind]float64{Produce: 10})
	if c.table.Of(c, "alice", nil, 0).Produced(1, 0) == 0 {
		t.Error("the client is not throttled")
	}
}
