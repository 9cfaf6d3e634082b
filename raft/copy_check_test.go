package raft

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"millrace/internal/testkit/must"
)

func TestACopyThatAdvertisesTheOriginalDoesNotOpen(t *testing.T) {
	t.Parallel()
	g := stoppedGroup(t)
	o := g.options(1)
	o.Cluster.Listener, o.Cluster.Peers = must.Get(net.Listen("tcp", "127.0.0.1:0")), []Peer{{2, "copy-2:9192"}, {3, "copy-3:9192"}}
	if _, err := g.open(o); !errors.Is(err, ErrCopyAdvertisesOriginal) {
		t.Fatal(err)
	}
}

func TestOnlyACopyIsRefused(t *testing.T) {
	const here, there = "127.0.0.1:9192", "192.0.2.1:9192"
	same, moved := []Peer{{2, "b:9192"}, {3, "c:9192"}}, []Peer{{2, "b:9193"}, {3, "c:9193"}}
	for name, c := range map[string]struct {
		before, advertised, listener string
		peers                        []Peer
		refused                      bool
	}{
		"a copy on another port":           {here, here, "0.0.0.0:9193", moved, true},
		"a copy on another address":        {here, here, "127.0.0.2:9192", moved, true},
		"a copy on another machine":        {there, there, "0.0.0.0:9192", moved, true},
		"a copy of 0.7.0":                  {"", here, "0.0.0.0:9193", moved, true},
		"a copy behind a forwarded port":   {there, "192.0.2.9:9193", "0.0.0.0:9192", moved, false},
		"new names for all peers":          {here, here, "0.0.0.0:9192", moved, false},
		"a forwarded port":                 {there, there, "0.0.0.0:9192", same, false},
		"a forwarded port and a new peer":  {there, there, "0.0.0.0:9192", []Peer{{4, "d:9192"}}, false},
		"a forwarded port and a peer move": {there, there, "0.0.0.0:9192", []Peer{same[0], moved[1]}, false},
	} {
		f := formerAddresses{saved: savedAddresses{Own: c.before, Peers: map[int32]string{2: same[0].Addr, 3: same[1].Addr}}}
		if err := f.checkCopy(c.advertised, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.listener)), c.peers); (err != nil) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
