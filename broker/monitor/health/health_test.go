package health

import (
	"strings"
	"testing"
	"time"

	"millrace/broker/cluster/membership"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func healthy() *membership.ClusterStatus {
	s := &membership.ClusterStatus{AnsweredBy: 1, Controller: 2, Partitions: membership.PartitionSummary{Total: 9}}
	for id := range int32(3) {
		s.Nodes = append(s.Nodes, membership.NodeStatus{ID: id + 1, ReplicaID: uint64(id + 1), State: membership.NodeLive, Voter: true, Reachable: true})
	}
	return s
}

func TestProblems(t *testing.T) {
	for name, c := range map[string]struct {
		change func(s *membership.ClusterStatus)
		want   []string // the beginning of each line
	}{
		"healthy": {func(*membership.ClusterStatus) {}, nil},
		"one node down": {
			func(s *membership.ClusterStatus) {
				s.Nodes[2].State, s.Nodes[2].Reachable, s.Partitions.UnderReplicated = membership.NodeFenced, false, 9
			},
			[]string{"node 3 is down: 2 of 3 voters", "9 partition(s) have fewer replicas"},
		},
		"a stopped node before its effects": {
			func(s *membership.ClusterStatus) {
				s.Nodes[2].State, s.Nodes[2].Reachable, s.Partitions.Offline = membership.NodeStopped, false, 1
			},
			[]string{"node 3 is down", "1 partition(s) without a leader"},
		},
		"a node that is not fenced yet": {func(s *membership.ClusterStatus) { s.Nodes[2].Reachable = false }, []string{"node 3 cannot be reached from node 1: 2 of 3"}},
		"a node that starts":            {func(s *membership.ClusterStatus) { s.Nodes[2].State = membership.NodeFenced }, []string{"node 3 is fenced, although it runs"}},
		"a refused node, with joined errors": {
			func(s *membership.ClusterStatus) {
				s.Nodes[2].State, s.Nodes[2].Reachable, s.Nodes[2].Rejection = membership.NodeFenced, false, "one\ntwo"
			},
			[]string{"nodes 1 and 3 refuse each other: one; two", "2 of 3 voters", "node 3 is fenced"},
		},
		"no quorum": {
			func(s *membership.ClusterStatus) {
				s.Controller, s.Nodes[1].Reachable, s.Nodes[2].Reachable = -1, false, false
			},
			[]string{"there is no controller", "node 1 reaches no other node", "1 of 3 voters", "start the missing", "node 2 cannot be reached", "node 3 cannot be reached"},
		},
		"election":                {func(s *membership.ClusterStatus) { s.Controller = -1 }, []string{"there is no controller"}},
		"transaction":             {func(s *membership.ClusterStatus) { s.Nodes[1].HangingTransactions = 4 }, []string{"4 transaction(s) hang in partitions that node 2 leads"}},
		"compaction without room": {func(s *membership.ClusterStatus) { s.Nodes[1].Compaction.LackingRoom = 2 }, []string{"compaction of 2 partition(s) on node 2 waits"}},
		"compaction under way":    {func(s *membership.ClusterStatus) { s.Nodes[1].Compaction.Delay = 600_000 }, nil},
		"late compaction":         {func(s *membership.ClusterStatus) { s.Nodes[1].Compaction.Delay = 7_200_000 }, []string{"compaction on node 2 is 2h0m0s behind"}},
		"damage":                  {func(s *membership.ClusterStatus) { s.Nodes[1].DamagedPartitions = 1 }, []string{"1 partition(s) on node 2 have damaged records"}},
	} {
		s := healthy()
		c.change(s)
		got := Problems(s, now)
		same := len(got) == len(c.want)
		for i := 0; same && i < len(got); i++ {
			same = strings.HasPrefix(got[i], c.want[i])
		}
		if !same {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestPublicNamesNothingButStaysRed(t *testing.T) {
	s := healthy()
	s.Partitions.Offline, s.Partitions.Leaderless = 1, []membership.LeaderlessPartition{{Topic: "secret", Nodes: []int32{3}}}
	s.Nodes[1].Rejection, s.Nodes[1].Open = "CN=secret is not trusted", []string{"secret:9092"}
	s.Nodes[2].Certificates = []membership.Certificate{{Listener: "SSL", Expires: now.Add(time.Hour)}}
	problems, warnings := Public(s, now)
	if len(problems) != 2 || !strings.HasPrefix(problems[0], "1 partition(s) without a leader") || !strings.HasPrefix(problems[1], "1 problem(s) are not shown") {
		t.Errorf("problems: %q", problems)
	}
	if len(warnings) != 1 || !strings.HasPrefix(warnings[0], "a certificate expires") {
		t.Errorf("warnings: %q", warnings)
	}
	if text := strings.Join(append(problems, warnings...), "\n"); strings.Contains(text, "secret") {
		t.Error(text)
	}
}

func TestTwoVotersBesideAThirdNodeAreAProblem(t *testing.T) {
	s := healthy()
	if got := Problems(s, now); len(got) != 0 {
		t.Errorf("three voters: %q", got)
	}
	s.Nodes[2].Voter = false
	if got := Problems(s, now); len(got) != 1 || !strings.Contains(got[0], "millrace cluster add 3") {
		t.Errorf("two voters: %q", got)
	}
}

func TestMinimumOfOneIsAWarning(t *testing.T) {
	s := healthy()
	s.Partitions.MinISROne, s.Partitions.MinISROneTopics = 4, []string{"orders"}
	if got := Warnings(s, now); len(got) != 1 || !strings.HasPrefix(got[0], "4 partition(s) have three") || !strings.HasSuffix(got[0], "orders") {
		t.Errorf("the warnings are %q", got)
	}
	if problems, warnings := Public(s, now); len(problems) != 0 || len(warnings) != 1 || strings.Contains(warnings[0], "orders") {
		t.Errorf("the public problems are %q, and the warnings %q", problems, warnings)
	}
}
