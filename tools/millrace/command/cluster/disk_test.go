package cluster

import (
	"strings"
	"testing"

	"millrace/broker/cluster/membership"
	"millrace/engine/dirs"
)

func TestOnlyACompleteReplicaElsewhereSavesAPartition(t *testing.T) {
	var out strings.Builder
	lossOf([]heldPartition{
		{"b", 0, []int32{3}, []int32{3}},
		{"a", 1, []int32{1, 3}, []int32{3}},
		{"a", 0, []int32{1, 3}, nil},
		{"a", 2, []int32{1, 3}, []int32{1}},
	}, 3).write(&out)
	if want := `all records are lost in 1 partition without another replica: b:0
records may be lost in 2 partitions without another replica in sync: a:0, a:1
by this node's metadata, another node has all records of 1 partition
`; out.String() != want {
		t.Errorf("got:\n%s", out.String())
	}
}

func TestClusterStatusMarksCordonsAndNodesThatCannotBeFenced(t *testing.T) {
	s := but(three(), 2, func(n *membership.NodeStatus) { n.Dirs = []dirs.Status{{}, {Cordoned: true}} })
	s = but(s, 3, func(n *membership.NodeStatus) { n.Reachable = false })
	s = but(s, 4, func(n *membership.NodeStatus) { n.Cordoned = true })
	for controller, third := range map[int32]string{1: "live", -1: "unreachable"} {
		s.Controller = controller
		for i, want := range []string{"live", "live, disk cordoned", third, "live, cordoned"} {
			if got := nodeState(&s, &s.Nodes[i]); got != want {
				t.Errorf("controller %d: node %d is %s, want %s", controller, i+1, got, want)
			}
		}
	}
}
