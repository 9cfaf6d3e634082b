package heal_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"millrace/broker"
	"millrace/broker/cluster/membership"
	"millrace/engine"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"
)

// clusterWithWALs returns three stopped nodes that have the filled topic t only in their WALs, as after a crash.
func clusterWithWALs(t *testing.T) *testcluster.Cluster {
	refuses := new(atomic.Bool)
	f := testcluster.StartThree(t, func(o *broker.Options) {
		o.Hooks.Engine = func(e *engine.Options) { e.FS = noNewSegments{e.FS, refuses} }
	})
	f.Create(1, testcluster.Configured(testcluster.TopicOn("t", 1, 2, 3), "min.insync.replicas", "3"))
	fill(t, f.Broker(1))
	refuses.Store(true)
	f.StopAll()
	return f
}

// flipInWAL changes a bit of a record of t.
func flipInWAL(t *testing.T, dir string, record int) {
	for _, path := range must.Get(filepath.Glob(filepath.Join(dir, "shard-*", "wal-*"))) {
		if at := bytes.Index(must.Get(os.ReadFile(path)), fmt.Appendf(nil, "value %d\x00", record)); at >= 0 {
			flipIn(t, path, 0, at)
			return
		}
	}
	t.Fatalf("the WAL in %s lacks record %d", dir, record)
}

func TestThreeWALsWithDamageInThreeBatchesHeal(t *testing.T) {
	t.Parallel()
	f := clusterWithWALs(t)
	for id, n := range f.Nodes {
		flipInWAL(t, n.Dir, 3*perBatch*int(id))
	}
	f.Start(eager, 1, 2, 3)
	for id := range f.Nodes {
		eventually.True(t, "the batch is healed in place", func() bool { return f.Broker(id).Healer.Totals().Healed == 1 })
	}
	awaitWhole(t, f)
	consumeAll(t, f.Broker(1))
}

func TestCheckReadsRecordsThatAreOnlyInTheWAL(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir(), small(t))
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1)
	fill(t, b)
	l := b.Partitions.Get("t", 0).Log()
	if len(l.Segments()) > 0 {
		t.Fatalf("the records have left the WAL: %v", l.Segments())
	}
	id, got := must.Get(b.StartVerification(t.Context(), membership.VerifyRequest{Topics: []string{"t"}})).ID, membership.NodeVerification{}
	eventually.True(t, "the check ends", func() bool {
		got = b.Verification(t.Context(), id, []int32{1}).Nodes[0]
		return got.Done
	})
	if got.Error != "" || got.ReadBytes != l.SizeBytes() {
		t.Errorf("of %d bytes: %+v", l.SizeBytes(), got)
	}
}
