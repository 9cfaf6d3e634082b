package replica

import "testing"

func TestWaitCounterCountsEachProduceRequestOnce(t *testing.T) {
	h := newHandingOver(t, 2)
	request := new(collected)
	for _, w := range []AckWaiter{request, request, new(collected), new(acksOf)} { // the last one is no produce request
		if _, _, err := h.at(1).Append(oneRecord(-1, 0), Acks{All: true}, w, 0); err != nil {
			t.Fatal(err)
		}
	}
	h.settled(1)
	var c WaitCounter
	for range 2 {
		if w := c.Count(h.Set); w.Flush != 0 || w.Followers != 2 || w.Lacking[2] != 2 || w.Lacking[3] != 2 {
			t.Errorf("%+v, want two requests that wait for both followers", w)
		}
	}
	h.at(1).FollowerRefused(h.open(1, 3).streamID)
	if w := c.Count(h.Set); w.Followers != 2 || w.Lacking[2] != 2 || w.Lacking[3] != 0 {
		t.Errorf("%+v, want no wait for the follower that has refused the records", w)
	}
}
