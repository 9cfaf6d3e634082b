package netpoll

import (
	"io"
	"net/netip"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
)

// A connection that comes too soon is closed without an answer, and only after its time.
func TestConnectionsAreRefusedByTheirRate(t *testing.T) {
	const late = 50 * time.Millisecond
	asked, refusals := 0, make(chan Refusal, 3)
	s, addr := serveOn(t, Options{Pace: func(peer netip.Addr) (refuse, rest time.Duration) {
		if peer != netip.MustParseAddr("127.0.0.1") {
			t.Errorf("asked about %v", peer)
		}
		if asked++; asked == 2 {
			return late, 0
		}
		return 0, 0
	}}, reportingTo(refusals), &hooks{frame: echo})
	for i := range 3 {
		c := dial(t, addr)
		began := time.Now()
		c.send(framed([]byte("x")))
		if i != 1 {
			c.receive()
			continue
		}
		if _, err := io.ReadFull(c.in, c.head[:]); err == nil {
			t.Error("a connection that was refused got an answer")
		}
		if took := time.Since(began); took < late/2 {
			t.Errorf("it was closed after %v", took)
		}
	}
	wantRefusal(t, refusals, "127.0.0.1", LimitRate, 0)
	eventually.True(t, "the counts", func() bool { st := s.Stats(); return st.RefusedRate == 1 && st.Accepted == 2 })
}

// While a listener rests its clients wait in the kernel's queue; none is lost.
func TestAListenerRests(t *testing.T) {
	s, addr := serve(t, Options{Pace: func(netip.Addr) (refuse, rest time.Duration) { return 0, 20 * time.Millisecond }}, &hooks{frame: echo})
	began := time.Now()
	var all []*client
	for range 5 {
		all = append(all, dial(t, addr))
	}
	for _, c := range all {
		c.send(framed([]byte("x")))
		c.receive()
	}
	if took := time.Since(began); took < 4*15*time.Millisecond {
		t.Errorf("five connections were accepted within %v", took)
	}
	if n := s.Stats().Accepted; n > 5 {
		t.Errorf("%d connections", n)
	}
}

// What is put off does not outlive its server.
func TestLateSocketsEndWithTheServer(t *testing.T) {
	s, addr := serve(t, Options{Pace: func(netip.Addr) (refuse, rest time.Duration) { return time.Hour, 0 }}, &hooks{})
	c := dial(t, addr)
	eventually.True(t, "it is put off", func() bool { return s.Stats().RefusedRate == 1 })
	s.onLoops(s.loops[:1], func(*Loop) {
		for _, l := range s.listeners {
			l.close()
		}
	})
	if _, err := c.in.ReadByte(); err == nil {
		t.Error("it got an answer")
	}
}
