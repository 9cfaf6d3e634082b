package raft

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// refetched returns a cluster whose node 3 has lost its log, and was repaired and started.
func refetched(t *testing.T) (*group, *Node, error) {
	g := newGroup(t, 1, 2, 3)
	g.formed()
	g.registered()
	propose(t, g.nodes[1].node, newTopicOn(0, 3))
	must.OK(t, g.nodes[3].node.Handover(patient(t)))
	g.stop(3)
	m := g.nodes[3]
	must.OK(t, removeAll(m.fs, "/data/raft/log"))
	_, err := Open(Options{Dir: "/data/raft", FS: m.fs, ExpectFormed: true})
	if !errors.Is(err, ErrMetadataLost) || !strings.HasSuffix(err.Error(), "millrace log repair --data-dir /data") {
		t.Fatalf("a start returns %v", err)
	}
	stored := must.Get(CheckStored("/data/raft", m.fs, m.dir, true))
	if stored.Lost == nil || !stored.HasPeers {
		t.Fatalf("the check finds %+v", stored)
	}
	must.Get(stored.Refetch())
	o := g.options(3)
	o.ExpectFormed, o.Cluster.Bootstrap = true, true
	n, err := g.open(o)
	return g, n, err
}

func TestNodeWithoutItsLogVotesAgainAsANewReplica(t *testing.T) {
	t.Parallel()
	g, n, err := refetched(t)
	must.OK(t, err)
	eventually.True(t, "the node is done", func() bool { return !exists(n.o.FS, n.cluster.refetchPath()) })
	if voters := n.Voters(); len(voters) != 3 || slices.Contains(voters, firstReplica(3)) || !slices.Contains(voters, n.ReplicaID()) {
		t.Fatalf("replica %d, voters %v", n.ReplicaID(), voters)
	}
	propose(t, n, g.registration(3))
	if p := n.Image().Topic("topic-0").Partition(0); !slices.Contains(slices.Concat(p.ISR, p.ELR), 3) {
		t.Errorf("its records no longer count: %+v", p)
	}
}
