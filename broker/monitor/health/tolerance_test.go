package health

import (
	"strings"
	"testing"
	"time"

	"millrace/broker/cluster/membership"
)

func TestAClusterThatRefusesRecordsIsNotCalledSafe(t *testing.T) {
	s := &membership.ClusterStatus{Tolerance: new(membership.Tolerance)}
	for id := range int32(3) {
		s.Nodes = append(s.Nodes, membership.NodeStatus{ID: id, State: membership.NodeLive, Reachable: true, Leads: 2})
		s.Tolerance.Nodes = append(s.Tolerance.Nodes, membership.Outage{Node: &id, MayFail: true})
	}
	want := func(verdict string) {
		t.Helper()
		if got := MayFail(s)[0]; got != "the cluster "+verdict {
			t.Error(got)
		}
	}
	want("survives the loss of any one node")
	s.Partitions.Offline = 1
	want("survives the loss of any one node, apart from the partitions that cannot be written already")
	s.Nodes[1].DiskFull, s.Nodes[1].BytesToFree = true, 10<<20+1
	want("has no node to spare: 2 partition(s) refuse records already, for lack of disk space")
	if problems := strings.Join(Problems(s, time.Time{}), "\n"); !strings.Contains(problems, "It needs 11 MiB more") {
		t.Error(problems)
	}
}
