package tier_test

import (
	"errors"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/broker/cluster/membership"
	"millrace/broker/tier"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTieredRecordsBeyondTheSurvivorsLogOutliveARecovery(t *testing.T) {
	s := newDirectoryStore(t)
	f := s.startFleet(t)
	f.Create(1, placed("t", 1, 2, 3))
	alone := func(o *broker.Options) { s.use(t)(o); o.Cluster.Peers = nil }
	c := f.Client(1)
	offload(t, c, "t", 0, 10, f.Broker(1), f.Broker(2), f.Broker(3))
	f.StopNode(3)
	offload(t, c, "t", 10, 10, f.Broker(1))
	offload(t, c, "t", 20, 10, f.Broker(1))
	c.Close()
	f.StopAll()

	survivor, err := membership.OpenStopped(f.Nodes[3].Dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(survivor.Recover(), survivor.Close()); err != nil {
		t.Fatal(err)
	}
	s.unreadable.Store(true)
	f.Start(alone, 3)
	b := f.Broker(3)
	if b.Meta.Image().Partition("t", 0).Leader != 3 { // it has left the ISR at its shutdown
		f.ElectUncleanly(3, "t")
	}
	testcluster.AwaitTier(t, b, "the partition waits for the store", func(s tier.Status) bool { return strings.Contains(s.Partitions[0].LastError, "after a recovery") })
	s.unreadable.Store(false)

	c = f.Client(3)
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeTopic, "t", map[string]string{"min.insync.replicas": "1"}, 0)
	testcluster.ProduceN(t, c, "t", 30, 10) // before the claim
	consumeRange(t, b, "t", 0, 40)
	if err := b.Tier().Claim(testcluster.Context(t), true); err != nil {
		t.Fatal(err)
	}
	offload(t, c, "t", 40, 10, b)
	consumeRange(t, b, "t", 0, 50)
}
