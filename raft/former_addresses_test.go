package raft

import (
	"slices"
	"testing"

	"millrace/internal/testkit/must"
)

// moveTo opens a stopped node at another address, with a list of peers if that is not nil.
func (g *group) moveTo(id int32, addr string, peers []Peer) *Node {
	g.t.Helper()
	o := g.options(id)
	o.Cluster.Listener, o.Cluster.Dial, o.Cluster.Advertise = g.net.listen(g.t, addr), g.net.dialer(addr), addr
	if peers != nil {
		o.Cluster.Peers = peers
	}
	n, err := g.open(o)
	must.OK(g.t, err)
	return n
}

// addressesOf returns all addresses that a node tries for another.
func addressesOf(n *Node, id int32) (all []string) {
	for range 8 {
		to, _ := n.Target(id)
		n.cluster.unreached(to)
		all = append(all, to.Addr)
	}
	return slices.Compact(slices.Sorted(slices.Values(all)))
}

func stoppedGroup(t *testing.T) *group {
	g := newGroup(t, 1, 2, 3)
	g.formed()
	g.registered()
	g.agree(1, 2, 3)
	for _, id := range g.first {
		addressesOf(g.nodes[id].node, id%3+1)
		g.stop(id)
	}
	return g
}

// The copy of node 3 never starts, so the metadata of the other two keeps the address of the original.
func TestACopyOfAClusterNeverDialsTheOriginal(t *testing.T) {
	t.Parallel()
	g, copies := stoppedGroup(t), []Peer{{1, "copy-1:9192"}, {2, "copy-2:9192"}, {3, "copy-3:9192"}}
	for range 2 {
		for _, p := range copies[:2] {
			g.moveTo(p.NodeID, p.Addr, slices.DeleteFunc(slices.Clone(copies), func(other Peer) bool { return other == p }))
		}
		for _, p := range copies[:2] {
			n := g.nodes[p.NodeID].node
			_, err := n.AwaitReady(patient(t))
			must.OK(t, err)
			c := g.registration(p.NodeID)
			c.Addr = p.Addr
			propose(t, n, c)
			if got := addressesOf(n, 3); !slices.Equal(got, []string{"copy-3:9192"}) {
				t.Fatalf("node %d tries %v", p.NodeID, got)
			}
		}
		g.stop(1)
		g.stop(2)
	}
}

func TestNodesMoveOneByOneWithTheirOldListsOfPeers(t *testing.T) {
	t.Parallel()
	g := stoppedGroup(t)
	g.restart(2)
	g.restart(3)
	for _, id := range g.first {
		if id > 1 {
			g.stop(id)
		}
		c := Peer{id, "new-" + nodeName(id)}
		n := g.moveTo(id, c.Addr, nil)
		_, err := n.AwaitReady(patient(t))
		must.OK(t, err)
		r := g.registration(id)
		r.Addr = c.Addr
		propose(t, n, r)
		g.agree(1, 2, 3)
	}
}
