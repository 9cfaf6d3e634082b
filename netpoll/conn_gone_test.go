package netpoll

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"millrace/internal/testkit/eventually"
)

// leaver is a peer that resets its connection, and the server's end of it.
type leaver struct {
	*client
	s       *Server
	socket  *net.TCPConn
	c       *Conn
	reasons closeReasons
}

func newLeaver(t *testing.T, o Options, secure bool, frame func(*Conn, Frame)) *leaver {
	p, opened := new(leaver), make(chan *Conn, 1)
	var lo ListenOptions
	if secure {
		lo.TLS = testTLS
	}
	s, addr := serveOn(t, o, lo, &hooks{open: func(c *Conn) { opened <- c }, frame: frame, close: p.reasons.add})
	if secure {
		p.client = dialTLS(t, addr, trusting(nil), nil)
		p.socket = p.conn.(*tls.Conn).NetConn().(*net.TCPConn)
	} else {
		p.client = dial(t, addr)
		p.socket = p.conn.(*net.TCPConn)
	}
	p.s, p.c = s, <-opened
	return p
}

// reset resets the connection once the server's kernel has all bytes. On the loop it then calls f, before the loop has seen the reset.
func (p *leaver) reset(f func()) {
	raw, err := p.socket.SyscallConn()
	if err != nil {
		p.t.Fatal(err)
	}
	eventually.True(p.t, "all bytes have arrived", func() (arrived bool) {
		_ = raw.Control(func(fd uintptr) {
			n, err := unix.IoctlGetInt(int(fd), unix.TIOCOUTQ)
			arrived = err == nil && n == 0
		})
		return arrived
	})
	do(p.s.loops[0], func() {
		_ = p.socket.SetLinger(0)
		_ = p.conn.Close()
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(p.c.fd)}}, 10_000)
		f()
	})
	eventually.True(p.t, "the loop has seen the reset", func() (seen bool) {
		do(p.s.loops[0], func() { seen = p.c.gone || p.c.Closed() })
		return seen
	})
}

func answerWith(c *Conn, s Slot, n int) {
	r := c.Loop().NewResponse()
	r.Grow(n)
	c.Reply(s, r)
}

func TestRequestsOfAResetConnectionAreDelivered(t *testing.T) {
	const requests, size = 40, 1000
	// Each hold stops the delivery at a frame, and returns what ends that.
	for name, k := range map[string]struct {
		o    Options
		hold func(*Conn, Frame) (end func())
	}{
		"paused":   {hold: func(c *Conn, f Frame) func() { f.Release(); c.Pause(); return c.Resume }},
		"put back": {hold: func(c *Conn, f Frame) func() { c.PutBack(f); return c.Resume }},
		"memory":   {Options{ConnMemory: size}, func(_ *Conn, f Frame) func() { return f.Release }},
		"in flight": {Options{MaxInflight: 1}, func(c *Conn, f Frame) func() {
			f.Release()
			s := c.Begin()
			return func() { answerWith(c, s, 10) }
		}},
		"unread answer": {Options{ConnMemory: 1 << 20}, func(c *Conn, f Frame) func() {
			f.Release()
			answerWith(c, c.Begin(), 16<<20)
			return func() {}
		}},
	} {
		for _, secure := range []bool{false, true} {
			for _, writeFails := range []bool{false, true} {
				t.Run(fmt.Sprintf("%s, TLS %t, a write fails first %t", name, secure, writeFails), func(t *testing.T) {
					var got []byte
					var early Slot
					held := make(chan func(), 1)
					holds := true
					p := newLeaver(t, k.o, secure, func(c *Conn, f Frame) {
						if n := f.Data[0]; len(got) == 0 || got[len(got)-1] != n { // one that was put back comes twice
							got = append(got, n)
						}
						if !holds {
							echo(c, f)
							return
						}
						if holds = false; writeFails {
							early = c.Begin()
						}
						held <- k.hold(c, f)
					})
					var want []byte
					var frames [2][]byte // the loop reads the first part at once, and leaves the second in the socket
					for i := range byte(requests) {
						want, frames[i/(requests/2)] = append(want, i), append(frames[i/(requests/2)], framed(bytes.Repeat([]byte{i}, size))...)
					}
					p.send(frames[0])
					end := <-held
					p.send(frames[1])
					p.reset(func() {
						if writeFails {
							answerWith(p.c, early, 10)
							p.c.flush()
						}
					})
					do(p.s.loops[0], end)
					if p.reasons.wait(t, 1); !bytes.Equal(got, want) {
						t.Errorf("the requests %v of %d were delivered", got, requests)
					}
				})
			}
		}
	}
}

// TestResetConnectionEndsWithItsLastRequest pauses at every frame, and so has each of them in turn left in the TLS buffers.
func TestResetConnectionEndsWithItsLastRequest(t *testing.T) {
	for _, secure := range []bool{false, true} {
		const requests = 3
		var delivered atomic.Int32
		p := newLeaver(t, Options{}, secure, func(c *Conn, f Frame) {
			if string(f.Data) != "request" {
				t.Errorf("TLS %t: the frame is %q", secure, f.Data)
			}
			f.Release()
			c.Pause()
			delivered.Add(1)
		})
		do(p.s.loops[0], p.c.Pause)
		p.send(append(bytes.Repeat(framed([]byte("request")), requests), framed([]byte("half"))[:6]...))
		p.reset(func() {})
		for i := range int32(requests) {
			do(p.s.loops[0], p.c.Resume)
			eventually.True(t, "the next request is delivered", func() bool { return delivered.Load() == i+1 })
		}
		p.reasons.wait(t, 1)
	}
}

func TestResetConnectionThatStaysPausedEndsAsAnIdleOne(t *testing.T) {
	p := newLeaver(t, Options{}, false, nil)
	do(p.s.loops[0], p.c.Pause)
	p.send(framed([]byte("request")))
	p.reset(func() {})
	do(p.s.loops[0], func() {
		p.c.idle.Stop()
		p.c.active -= (p.s.opts.IdleTimeout + time.Second).Milliseconds()
		(*idling)(p.c).Run()
	})
	if reason := p.reasons.wait(t, 1)[0]; !errors.Is(reason, ErrIdle) {
		t.Errorf("the reason is %v", reason)
	}
}
