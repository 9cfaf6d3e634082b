package e2e

import (
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
)

// TestFollowerThatLacksAcknowledgedRecordsGetsNoLeadership tries each planned hand-over to an in-sync follower whose disk stores nothing.
func TestFollowerThatLacksAcknowledgedRecordsGetsNoLeadership(t *testing.T) {
	t.Parallel()
	var silent atomic.Bool
	defer silent.Store(false)
	f := testcluster.StartThree(t, func(o *broker.Options) {
		o.Cluster.Controller.PreferAfter, o.Cluster.Controller.Scan = time.Millisecond, time.Millisecond
		if o.NodeID == 2 {
			silentDevice(&silent)(o)
		}
	})
	f.Create(1, testcluster.TopicOn("t", 1, 2, 3))
	conn := testcluster.Dial(t, f.Broker(1))
	produce := func(acks int16) {
		testcluster.WantCode(t, "produce", conn.Produce(testcluster.ProduceRequest("t", acks, testcluster.Batch(5))).Topics[0].Partitions[0].ErrorCode, nil)
	}
	produce(-1)
	silent.Store(true)
	produce(1)

	admin := f.Client(3)
	reassign := func(replicas ...int32) int16 {
		return testcluster.Ask(t, admin, testcluster.ReassignRequest("t", replicas, true)).Topics[0].Partitions[0].ErrorCode
	}
	leader := func() int32 { return f.Agree(3).Partition("t", 0).Leader }
	testcluster.WantCode(t, "a new order of the replicas", reassign(2, 1, 3), nil)
	election := testcluster.Ask(t, admin, testcluster.ElectRequest(0, "t"))
	testcluster.WantCode(t, "the election", election.Topics[0].Partitions[0].ErrorCode, kerr.PreferredLeaderNotAvailable)
	testcluster.WantCode(t, "the removal of the leader", reassign(2, 3), kerr.InvalidReplicaAssignment)
	produce(1) // it does not wait for a follower that stores nothing
	if id := leader(); id != 1 {
		t.Fatalf("node %d leads before the stop", id)
	}

	f.StopNode(1)
	if id := leader(); id != 3 {
		t.Fatalf("node %d leads after the stop, want the one with all records", id)
	}
	silent.Store(false)
	eventually.True(t, "the preferred replica leads with all records", func() bool {
		return leader() == 2 && f.Broker(2).Partitions.Get("t", 0).HighWatermark() == 3
	})
}
