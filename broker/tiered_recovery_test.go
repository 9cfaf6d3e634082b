package broker

import (
	"errors"
	"strings"
	"testing"

	"millrace/broker/membership"
	"millrace/broker/tier"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTieredRecordsBeyondTheSurvivorsLogOutliveARecovery(t *testing.T) {
	s := newDirectoryStore(t)
	f := s.startFleet(t)
	f.create(1, placed("t", 1, 2, 3))
	alone := func(o *Options) { s.use(t)(o); o.Cluster.Peers = nil }
	c := f.client(1)
	offload(t, c, "t", 0, 10, f.b(1), f.b(2), f.b(3))
	f.stopNode(3)
	offload(t, c, "t", 10, 10, f.b(1))
	offload(t, c, "t", 20, 10, f.b(1))
	c.Close()
	f.stopAll()
	for _, n := range f.nodes {
		n.stop = nil
	}

	survivor, err := membership.OpenStopped(f.nodes[3].dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(survivor.Recover(), survivor.Close()); err != nil {
		t.Fatal(err)
	}
	s.unreadable.Store(true)
	f.start(alone, 3)
	b := f.b(3)
	if b.meta.Image().Partition("t", 0).Leader != 3 { // it has left the ISR at its shutdown
		f.electUncleanly(3, "t")
	}
	awaitTier(t, b, "the partition waits for the store", func(s tier.Status) bool { return strings.Contains(s.Partitions[0].LastError, "after a recovery") })
	s.unreadable.Store(false)

	c = f.client(3)
	alterResource(t, c, kmsg.ConfigResourceTypeTopic, "t", map[string]string{"min.insync.replicas": "1"}, 0)
	produceN(t, c, "t", 30, 10) // before the claim
	consumeRange(t, b, "t", 0, 40)
	if err := b.Tier().Claim(testContext(t), true); err != nil {
		t.Fatal(err)
	}
	offload(t, c, "t", 40, 10, b)
	consumeRange(t, b, "t", 0, 50)
}
