package netpoll

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"millrace/internal/rush"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// busyServer is a server with TLS and one place for handshakes, which the test can take.
type busyServer struct {
	*Server
	t           *testing.T
	addr        string
	begun, left atomic.Int32 // handshakes that began to compute, and that ended with ErrLeftWaiting
}

func newBusyServer(t *testing.T, h Handler) *busyServer {
	s := &busyServer{Server: newServer(t, Options{}, h), t: t}
	s.shaking = rush.NewGate(1)
	s.addr = must.Get(s.Listen("127.0.0.1:0", ListenOptions{
		TLS: func() *tls.Config { s.begun.Add(1); return testTLS() },
		Refused: func(_ netip.AddrPort, err error) {
			if errors.Is(err, ErrLeftWaiting) {
				s.left.Add(1)
			}
		},
	})).String()
	s.Start()
	return s
}

func (s *busyServer) awaitWaiting(n int) {
	s.t.Helper()
	eventually.True(s.t, "the handshakes wait", func() bool { return s.shaking.Waiting() == n })
}

// greet begins a handshake, which waits as the nth.
func (s *busyServer) greet(n int) net.Conn {
	conn := dial(s.t, s.addr).conn
	go func() { _ = tls.Client(conn, trusting(nil)).Handshake() }()
	s.awaitWaiting(n)
	return conn
}

// answeredClient finishes the client's side of a handshake, and takes the server's place before the last message leaves.
func (s *busyServer) answeredClient() *client {
	return dialTLS(s.t, s.addr, trusting(func(c *tls.Config) {
		c.VerifyConnection = func(tls.ConnectionState) error { s.shaking.Enter(true, nil); return nil }
	}), nil)
}

func TestNoHandshakeIsComputedForAPeerThatHasLeft(t *testing.T) {
	s := newBusyServer(t, &hooks{frame: echo})
	s.shaking.Enter(false, nil)
	closes, resets := s.greet(1), s.greet(2)
	must.OK(t, errors.Join(closes.Close(), resets.(*net.TCPConn).SetLinger(0), resets.Close()))
	eventually.True(t, "their places are free", func() bool { return s.Stats().Conns == 0 })
	s.shaking.Leave()
	dialTLS(t, s.addr, trusting(nil), nil)
	if s.begun.Load() != 1 || s.left.Load() != 2 {
		t.Errorf("%d handshakes were computed, and %d peers reported", s.begun.Load(), s.left.Load())
	}
}

func TestBegunHandshakeFinishesBeforeNewOnes(t *testing.T) {
	s := newBusyServer(t, &hooks{frame: echo})
	c := s.answeredClient()
	s.awaitWaiting(1)
	s.greet(2)
	go s.shaking.Enter(true, t.Context().Done()) // it keeps the place behind the begun handshake
	s.awaitWaiting(3)
	s.shaking.Leave()
	c.send(framed([]byte("in")))
	if c.receive(); s.begun.Load() != 1 {
		t.Errorf("%d handshakes have begun", s.begun.Load())
	}
}

func TestPeerThatLeavesAfterItsHandshakeIsServed(t *testing.T) {
	var served atomic.Bool
	s := newBusyServer(t, &hooks{frame: func(_ *Conn, f Frame) { served.Store(true); f.Release() }})
	c := s.answeredClient()
	c.send(framed([]byte("records")))
	must.OK(t, c.conn.Close())
	eventually.True(t, "the loop has seen the end", func() (seen bool) {
		do(s.loops[0], func() {
			for _, c := range s.loops[0].conns {
				seen = c.hup
			}
		})
		return seen
	})
	s.shaking.Leave()
	eventually.True(t, "the request is delivered", served.Load)
}

func TestStrangerThatLeavesDuringItsLoginIsClosed(t *testing.T) {
	var reasons closeReasons
	checking := make(chan struct{}, 1)
	_, addr := serveOn(t, Options{}, ListenOptions{Login: true}, &hooks{close: reasons.add, frame: func(c *Conn, f Frame) {
		f.Release()
		c.Pause()
		checking <- struct{}{}
	}})
	c := dial(t, addr)
	c.send(framed([]byte("password")))
	<-checking
	must.OK(t, c.conn.Close())
	if reason := reasons.wait(t, 1)[0]; !errors.Is(reason, io.EOF) {
		t.Errorf("closed because of %v", reason)
	}
}

func TestNoStrangerGivesWayWhileTheServerIsBehind(t *testing.T) {
	s := newStrangers(4)
	for _, heard := range []int64{0, 0, notSilent, notSilent} {
		c := &Conn{srv: &Server{strangers: s}, loop: &Loop{}}
		c.lastActivity.Store(heard)
		s.enter(c)
	}
	if s.makeRoom(5000) {
		t.Error("a stranger was closed for one that would only wait")
	}
}
