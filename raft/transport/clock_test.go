package transport

import (
	"errors"
	"net"
	"testing"
	"time"

	"millrace/engine/disk/simclock"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

var machine simclock.Clock

func init() { clock = machine.Now }

// livePair is a connection whose peer answers pings until freeze is called.
func livePair(t *testing.T) (c *Conn, freeze func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer func() { _ = l.Close() }()
	near, err := net.Dial("tcp", l.Addr().String())
	must.OK(t, err)
	far, err := l.Accept()
	must.OK(t, err)
	frozen := false
	c, peer := newConn(near, time.Minute), newConn(far, time.Minute)
	t.Cleanup(func() {
		_, _ = c.Close(), peer.Close()
		if frozen {
			peer.write.Unlock()
		}
	})
	go func() { _, _, _ = c.ReadFrame(10) }()
	go func() { _, _, _ = peer.ReadFrame(10) }()
	return c, func() { peer.write.Lock(); frozen = true }
}

func TestClockThatIsSetForwardSilencesNobody(t *testing.T) {
	defer machine.Set(0)
	c, _ := livePair(t)
	go c.KeepAlive(5*time.Millisecond, time.Minute)
	time.Sleep(50 * time.Millisecond)
	machine.Set(time.Hour)
	select {
	case <-c.Done():
		t.Fatal(c.reason)
	case <-time.After(100 * time.Millisecond):
	}
}

func TestClockThatIsSetBackHidesNoSilence(t *testing.T) {
	defer machine.Set(0)
	c, freeze := livePair(t)
	go c.KeepAlive(5*time.Millisecond, 200*time.Millisecond)
	time.Sleep(50 * time.Millisecond)
	freeze()
	machine.Set(-time.Hour)
	select {
	case <-c.Done():
		if !errors.Is(c.reason, ErrSilent) {
			t.Fatal(c.reason)
		}
	case <-time.After(eventually.Patience):
		t.Fatal("the peer is silent, and nobody notices")
	}
}
