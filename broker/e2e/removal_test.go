package e2e

import (
	"strings"
	"testing"

	"millrace/broker"
	"millrace/broker/cluster/membership"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
)

func TestRemovedNodeLogsNoError(t *testing.T) {
	t.Parallel()
	var log testcluster.LogLines
	f := testcluster.StartThree(t)
	f.Add(4)
	f.Start(func(o *broker.Options) { testcluster.Join(o); log.Collect(o) }, 4)
	f.Agree(1, 2, 3, 4)
	s := must.Get(f.Broker(1).Operator().Status(testcluster.Context(t)))
	must.OK(t, f.Broker(1).Meta.Remove(testcluster.Context(t), s.Nodes[3].ReplicaID, false))
	if err := <-f.Broker(4).Failed(); !membership.Removed(err) {
		t.Errorf("node 4 ends with %v", err)
	}
	f.StopNode(4)
	if text := log.String(); strings.Contains(text, "level=ERROR") || strings.Contains(text, "not handed over") || !strings.Contains(text, "this node was removed from the cluster") {
		t.Error(text)
	}
}
