package transport

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"testing"
	"time"

	"millrace/internal/dial"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// byName returns a transport whose look-ups each wait for an address from the channel, and a target with a name and the port of peer.
func byName(t *testing.T, peer *Transport) (*Transport, Target, chan<- string) {
	answers := make(chan string, 1)
	names := &dial.Names{Lookup: func(context.Context, string) ([]netip.Addr, error) {
		select {
		case a := <-answers:
			return []netip.Addr{netip.MustParseAddr(a)}, nil
		case <-t.Context().Done():
			return nil, t.Context().Err()
		}
	}}
	target := Target{Addr: "node2.test:" + strconv.Itoa(peer.Addr().(*net.TCPAddr).Port), NodeID: 2}
	return open(t, identity(1), func(o *Options) { o.names, o.HandshakeTimeout = names, eventually.Patience }), target, answers
}

func TestPeerIsReachedWhileTheNameServerIsSilent(t *testing.T) {
	tr, target, answers := byName(t, open(t, identity(2), nil))
	if _, err := tr.Dial(within(t, time.Millisecond), target, KindCall); err == nil {
		t.Fatal("a peer without an address was reached")
	}
	answers <- "127.0.0.1" // the only one, after its caller has given up
	for range 2 {
		c, err := tr.Dial(t.Context(), target, KindCall)
		must.OK(t, err)
		must.OK(t, c.Close())
	}
}

func TestMovedPeerDoesNotLookDead(t *testing.T) {
	tr, target, answers := byName(t, open(t, identity(2), nil))
	answers <- "127.0.0.2"
	if !tr.ConnectionRefused(t.Context(), target.Addr) {
		t.Fatal("the peer's end at its present address is not seen")
	}
	if tr.ConnectionRefused(within(t, 2*lookupGrace), target.Addr) {
		t.Error("a refusal at the last known address counts as the peer's end")
	}
	answers <- "127.0.0.1"
	c, err := tr.Dial(t.Context(), target, KindCall)
	must.OK(t, err)
	must.OK(t, c.Close())
}
