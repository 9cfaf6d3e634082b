package health

import (
	"strings"
	"testing"

	"millrace/broker/cluster/membership"
)

func TestUncleanElectionIsAdvisedLastAndOnlyForWhatIsNamed(t *testing.T) {
	type partitions = []membership.LeaderlessPartition
	lost := partitions{{Topic: "a", Partition: 1}, {Topic: "b"}, {Topic: "a", Partition: 4}}
	for name, c := range map[string]struct {
		list      partitions
		more      int
		reachable bool
		state     membership.NodeState // of node 3
		want, not string
	}{
		"its node is down":      {list: partitions{{Topic: "a", Partition: 2, Nodes: []int32{3}}}, state: membership.NodeFenced, want: "lost for good, millrace topic elect-leader a --unclean --partitions 2 "},
		"its node is starting":  {list: partitions{{Topic: "a", Nodes: []int32{3}}}, state: membership.NodeFenced, reachable: true, want: "finished its start", not: "--unclean"},
		"all are named":         {list: lost, state: membership.NodeLive, reachable: true, want: "elect-leader --all --unclean"},
		"some are not named":    {list: lost, more: 1, state: membership.NodeLive, reachable: true, want: "elect-leader a --unclean --partitions 1,4 ", not: "--all"},
		"a node may have more":  {list: lost, state: membership.NodeFenced, want: "First start the nodes that are down", not: "--all"},
		"only some have a node": {list: append(partitions{{Topic: "a", Nodes: []int32{3}}}, lost...), state: membership.NodeFenced, want: "--partitions 0 ", not: "--all"},
	} {
		s := healthy()
		s.Partitions.Leaderless, s.Partitions.Offline = c.list, len(c.list)+c.more
		s.Nodes[2].State, s.Nodes[2].Reachable, s.Nodes[2].Replicas = c.state, c.reachable, 9
		if got := leaderless(s); !strings.Contains(got, c.want) || c.not != "" && strings.Contains(got, c.not) {
			t.Errorf("%s%s", name, got)
		}
	}
}

func TestAdviceSaysWhatTheElectionOfAPartialCopyDestroys(t *testing.T) {
	s := healthy()
	s.Nodes[2].State, s.Nodes[2].Reachable, s.Nodes[2].Replicas = membership.NodeFenced, false, 1
	s.Partitions.Offline, s.Partitions.Leaderless = 1, []membership.LeaderlessPartition{{Topic: "a", Nodes: []int32{3}}}
	s.Partitions.Partial = []membership.LeaderlessPartition{{Topic: "a", Nodes: []int32{1}}}
	if got := leaderless(s); !strings.Contains(got, "elect-leader a --unclean") || !strings.Contains(got, "not elected while a node is away: a:0 [1]. Electing one by command, or replacing the absent nodes, gives up") {
		t.Error(got)
	}
}

func TestStoppedReplicasAreNamedWithTheirReason(t *testing.T) {
	s := healthy()
	s.Nodes[1].Stopped = &membership.StoppedReplicas{Count: 3, First: []membership.StoppedReplica{
		{Topic: "a", Partition: 1, Reason: "a bad batch", Leader: 1}, {Topic: "b", Reason: "a truncation", LeaderLacks: true, Leader: 3},
	}}
	got := Problems(s, now)
	if len(got) != 3 || got[0] != "the replica of a:1 on node 2 serves nothing: a bad batch. Restart node 2" ||
		!strings.Contains(got[1], "reassign b --replicas 0:3,2 --wait; stop node 3; restart node 2;") || !strings.Contains(got[1], "node 3 has taken since") || !strings.HasPrefix(got[2], "1 more") {
		t.Errorf("%q", got)
	}
}
