package e2e

import (
	"fmt"
	"sync/atomic"
	"testing"

	"millrace/broker"
	"millrace/broker/request/view"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchesBy counts what one broker answers to fetches.
type fetchesBy struct {
	id int32
	n  atomic.Int32
}

func (f *fetchesBy) OnBrokerE2E(b kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if b.NodeID == f.id && key == int16(kmsg.Fetch) && e.Err() == nil {
		f.n.Add(1)
	}
}

// fleetInRacks are three brokers, each in a rack of its own, that send consumers to the replica in theirs.
func fleetInRacks(t *testing.T) *testcluster.Cluster {
	f := testcluster.New(t, 1, 2, 3)
	f.Start(func(o *broker.Options) {
		testcluster.Bootstrap(o)
		o.Config = testcluster.SmallConfig(t, "broker.rack", fmt.Sprint("rack-", o.NodeID),
			"replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
	}, 1, 2, 3)
	return f
}

// TestKIP392ConsumersReadInTheirRack: the leader sends them to the replica there, which shows them everything that is committed.
func TestKIP392ConsumersReadInTheirRack(t *testing.T) {
	t.Parallel()
	f := fleetInRacks(t)
	f.Create(1, testcluster.TopicOn("near", 1, 3))
	testcluster.ProduceN(t, f.Client(1), "near", 0, 10)
	eventually.True(t, "a follower to read from", func() bool {
		return f.Broker(1).View.Nearest(f.Broker(1).Partitions.Get("near", 0), "rack-3", "PLAINTEXT", 10) == 3
	})
	follower := &fetchesBy{id: 3}
	testcluster.ConsumeN(t, f.Client(2, kgo.ConsumeTopics("near"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.Rack("rack-3"), kgo.WithHooks(follower)), 10)
	if follower.n.Load() == 0 {
		t.Error("the follower was not asked")
	}
}

// franz-go and librdkafka stay with a follower that they were sent to: a drain, or a stop, of that one held their consumers up for
// minutes, as neither changes who leads.
func TestConsumersInARackAreSentBackToTheLeader(t *testing.T) {
	t.Parallel()
	f := fleetInRacks(t)
	for _, c := range []struct {
		topic string
		leave func()
	}{
		{"drained", func() {
			r := testcluster.Ask(t, f.Client(1), testcluster.ReassignRequest("drained", []int32{1, 2}, true))
			testcluster.WantCode(t, "a move away from 3", r.Topics[0].Partitions[0].ErrorCode, nil)
			eventually.True(t, "the move", func() bool { return f.Broker(3).Partitions.Get("drained", 0) == nil })
		}},
		{"stopped", func() { f.StopNode(3) }},
	} {
		f.Create(1, testcluster.TopicOn(c.topic, 1, 2, 3))
		testcluster.ProduceN(t, f.Client(1), c.topic, 0, 10)
		eventually.True(t, "a follower to read from", func() bool {
			return f.Broker(1).View.Nearest(f.Broker(1).Partitions.Get(c.topic, 0), "rack-3", "PLAINTEXT", 10) == 3
		})
		follower := &fetchesBy{id: 3}
		consumer := f.Client(2, kgo.ConsumeTopics(c.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.Rack("rack-3"), kgo.WithHooks(follower))
		testcluster.ConsumeN(t, consumer, 10)
		if follower.n.Load() == 0 {
			t.Errorf("%s: the follower was not asked", c.topic)
		}
		c.leave()
		testcluster.ProduceN(t, f.Client(1), c.topic, 10, 10)
		testcluster.ConsumeN(t, consumer, 10)
	}
}

// A broker that was removed may hear of that while it still serves.
func TestRemovedBrokerSendsNobodyToAnotherRack(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) {
		o.Config = testcluster.SmallConfig(t, "broker.rack", "here", "replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector")
	})
	testcluster.ProduceN(t, testcluster.Client(t, b), "t", 0, 1)
	if !b.Config.RackAwareReads() {
		t.Fatal("this tests nothing")
	}
	removed := view.New(view.Options{Config: b.Config, Meta: b.Meta, NodeID: b.NodeID + 1})
	if to := removed.Nearest(b.Partitions.Get("t", 0), "there", "PLAINTEXT", 0); to != -1 {
		t.Errorf("sent to %d", to)
	}
}
