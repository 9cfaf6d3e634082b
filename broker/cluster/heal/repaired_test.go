package heal_test

import (
	"context"
	"strings"
	"testing"

	"millrace/engine"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
)

// openEngine opens the directory of a stopped node.
func openEngine(t *testing.T, n *testcluster.Node) *engine.Engine {
	return must.Get(engine.Open(engine.Options{
		Dir: n.Dir, NodeID: n.ID, Shards: 1, WALBytes: 16 << 20, WALFileBytes: 4 << 20, CommitBytesMax: 512 << 10, Warn: t.Logf,
	}))
}

// The leader gives up the records 600 to 999. The follower's log ends at 800, and it must first get past the rest of that loss.
func TestRebuildKeepsRecordsThatARepairedLeaderLost(t *testing.T) {
	t.Parallel()
	f := testcluster.StartThree(t)
	f.Create(1, testcluster.TopicOn("t", 1, 2))
	fill(t, f.Broker(1))
	f.StopNode(2) // alone, so that it is fenced
	f.StopAll()
	flip(t, f.Nodes[1].Dir, 3, inValue)
	flip(t, f.Nodes[1].Dir, 4, inValue)
	must.Get(offline.Repair(t.Context(), offline.RepairOptions{
		Dir: f.Nodes[1].Dir, Recover: func(ctx context.Context, _ format.Meta) error { return openEngine(t, f.Nodes[1]).Close(ctx) },
	}, true))
	e := openEngine(t, f.Nodes[2])
	e.Start()
	l := e.Logs()[0]
	must.OK(t, l.Truncate(800, l.LeaderEpoch()))
	must.OK(t, e.Close(t.Context()))

	f.Start(eager, 1, 3)
	eventually.True(t, "no replica leads", func() bool { return stateOf(f).Leader < 0 })
	f.ElectUncleanly(1, "t")
	f.Start(eager, 2)
	awaitInSync(t, f)

	follower := f.Broker(2)
	must.OK(t, follower.Partitions.Get("t", 0).Log().BeginEpoch(1<<16))
	awaitStuck(t, follower)
	if d := follower.Healer.Findings()[0]; !strings.Contains(d.Stuck, "lacks the offsets 600 to 999") || d.To != records {
		t.Errorf("%+v", d)
	}
}
