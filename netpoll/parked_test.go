package netpoll

import (
	"bytes"
	"testing"

	"millrace/internal/testkit/eventually"
)

// keepSending sends a frame until the connection is closed.
func (c *client) keepSending(frame []byte) {
	for {
		if _, err := c.conn.Write(frame); err != nil {
			return
		}
	}
}

// The handler parks each frame of the bulk senders, as a broker does whose disk is too slow for them.
func TestConnectionsWhoseFramesAreParkedLeaveMemoryToOthers(t *testing.T) {
	const total, senders, size = 32 << 20, 40, 900_000
	var parked []Frame // the loop's thread only
	over := false
	s, addr := serve(t, Options{MaxFrameBytes: 1 << 20, TotalMemory: total}, &hooks{frame: func(c *Conn, f Frame) {
		if f.Data[0] == 0 || over {
			echo(c, f)
			return
		}
		parked = append(parked, f)
		c.Pause()
	}})
	loop, served := s.loops[0], map[*Conn]int{}
	serveOldest := func() {
		f := parked[0]
		parked = parked[1:]
		served[f.conn]++
		f.Release()
		f.conn.Resume()
	}
	// settled runs f on the loop once no connection can read more.
	settled := func(f func()) {
		eventually.True(t, "all senders are paused or wait for memory", func() (ok bool) {
			do(loop, func() {
				if ok = len(parked)+loop.waiting.n == senders; ok {
					f()
				}
			})
			return ok
		})
	}
	defer do(loop, func() {
		for over = true; len(parked) > 0; {
			serveOldest()
		}
	})
	bulk := framed(bytes.Repeat([]byte{1}, size))
	for i := range senders {
		c := dial(t, addr)
		c.send(framed([]byte{0}))
		c.receive()
		go c.keepSending(bulk)
		eventually.True(t, "the sender is paused or waits for memory", func() (ok bool) {
			do(loop, func() { ok = len(parked)+loop.waiting.n > i })
			return ok
		})
	}
	for len(served) < senders {
		settled(func() {
			if len(parked) > 0 {
				serveOldest()
			}
		})
	}
	var used int64
	if settled(func() { used = s.memory.used.Load() }); used > total*7/8 {
		t.Fatalf("%d of %d bytes are in use", used, total)
	}
	other := dial(t, addr)
	other.send(framed(make([]byte, size)))
	if n := len(other.receive()); n != size {
		t.Errorf("the answer has %d bytes", n)
	}
}

func TestPausedConnectionKeepsOnlyTheBytesThatHaveCome(t *testing.T) {
	const size = 900_000
	conns := make(chan *Conn, 2)
	s, addr := serve(t, Options{}, &hooks{frame: func(c *Conn, f Frame) {
		if len(f.Data) == 1 {
			c.Pause()
		}
		f.Release()
		conns <- c
	}})
	c := dial(t, addr)
	c.send(framed(make([]byte, size)))
	conn := <-conns
	next := framed(make([]byte, size))
	c.send(append(framed([]byte{1}), next[:100]...))
	<-conns
	awaitTurns(s)
	do(conn.Loop(), func() {
		if conn.in == nil || len(conn.in.mem) > recvWindowBytes {
			t.Errorf("the half frame claims %d bytes", conn.claimed)
		}
		conn.Resume()
	})
	c.send(next[100:])
	<-conns
}
