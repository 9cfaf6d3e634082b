package netpoll

import "testing"

// The loop does not run, so that the test sets its clock. One frame of 54 MB arrives in 10 s, and the others wait for their turn.
func TestLargeFramesThatArriveOrWaitForTheirTurnAreNotShed(t *testing.T) {
	const size, step = 54 << 20, 100
	s := &Server{}
	if err := s.opts.complete(); err != nil {
		t.Fatal(err)
	}
	s.memory = newMemory(s.opts.TotalMemory, 1)
	l := &Loop{srv: s, half: list{which: listHalf}, waiting: list{which: listWaiting}}
	s.loops = []*Loop{l}
	begin := func(claim int) *Conn {
		c := &Conn{srv: s, loop: l, trusted: true, sentAny: true, claimed: claim, in: new(chunk)}
		s.memory.half.Add(int64(claim))
		l.half.pushBack(c)
		return c
	}
	arriving, queued, hoarding := begin(size), begin(256<<10), begin(16<<20)
	l.waiting.pushBack(queued)
	l.waiting.pushBack(hoarding)
	for ; l.now < 20_000; l.now += step {
		if l.now < 10_000 {
			arriving.w, arriving.active = arriving.w+size/101, l.now
		}
		l.sweepHalf()
		l.shed()
		if queued.Closed() || hoarding.Closed() != (l.now >= 5000) || arriving.Closed() != (l.now-arriving.active >= 5000) {
			t.Fatalf("closed after %d ms: arriving %v, queued %v, hoarding %v", l.now, arriving.Closed(), queued.Closed(), hoarding.Closed())
		}
	}
}
