package netpoll

import (
	"bytes"
	"testing"
)

// stocked returns a server of two loops that do not run, and whose stocks hold 2 MiB each.
func stocked(t *testing.T) *Server {
	s := newServer(t, Options{Loops: 2, MaxFrameBytes: 1 << 20, TotalMemory: 64 << 20}, &hooks{})
	t.Cleanup(s.emptyStocks)
	return s
}

func TestHalfFramesOfALoopLeaveTheSharedMemoryAlone(t *testing.T) {
	s := stocked(t)
	m, c := s.memory, &Conn{srv: s, loop: s.loops[1], maxFrame: 1 << 20, lastBig: 100 << 10}
	half := framed(make([]byte, 100<<10))[:30<<10]
	c.keep(half)
	c.dropIn()
	used, claimed := m.used.Load(), m.half.Load()
	for i := range m.classes {
		m.classes[i].mu.Lock()
		defer m.classes[i].mu.Unlock()
	}
	for range 10 {
		c.lastBig = 100 << 10
		for _, step := range []func(){func() { c.keep(half) }, c.dropIn} {
			if step(); m.used.Load() != used || m.half.Load() != claimed {
				t.Fatalf("%d bytes are used and %d claimed, not %d and %d", m.used.Load(), m.half.Load(), used, claimed)
			}
		}
	}
}

func TestStocksAreBoundedAndEmptiedWhenMemoryIsNeeded(t *testing.T) {
	for name, need := range map[string]func(s *Server){
		"a quarter of the budget is in use": func(s *Server) { s.loops[0].stock.obtain(20 << 20).Release() },
		"a connection is refused":           func(s *Server) { s.loops[0].waitForMemory(&Conn{}) },
		"a second has passed":               (*Server).trim,
	} {
		s := stocked(t)
		stock := &s.loops[1].stock
		var all []*chunk
		for range 5 {
			all = append(all, stock.obtain(1<<20))
			stock.claim(1 << 20)
		}
		for _, k := range all {
			k.Release()
			stock.claim(-1 << 20)
		}
		if used, claimed := s.memory.used.Load(), s.memory.half.Load(); used != 2<<20 || claimed != 2<<20 {
			t.Errorf("the stock holds %d bytes and claims %d, want 2 MiB each", used, claimed)
		}
		if need(s); s.memory.used.Load() != 0 || s.memory.half.Load() != 0 {
			t.Errorf("%s: %d bytes are still used and %d claimed", name, s.memory.used.Load(), s.memory.half.Load())
		}
	}
}

// The largest frame needs nearly all of the budget.
func TestTheLargestFramePassesAfterAllLoopsHaveFilledTheirStocks(t *testing.T) {
	const loops, largest = 4, 32 << 20
	_, addr := serve(t, Options{Loops: loops, MaxFrameBytes: largest, TotalMemory: 1}, &hooks{frame: func(c *Conn, f Frame) {
		echo(c, Frame{Data: f.Data[:1]})
		f.Release()
	}})
	var c *client
	for range loops {
		c = dial(t, addr)
		for _, size := range []int{200 << 10, 200 << 10, 60 << 10} {
			c.send(framed(make([]byte, size)))
			c.receive()
		}
	}
	c.send(framed(bytes.Repeat([]byte{7}, largest)))
	if answer := c.receive(); !bytes.Equal(answer, []byte{7}) {
		t.Errorf("the answer is %v", answer)
	}
}
