// Package clustertest tests package producers in running brokers. Beside that package's internal tests, the whole broker would be compiled again.
package clustertest

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/broker/monitor/producers"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// keepProducing sends one record at a time to each of so many partitions in turn, until the test ends.
func keepProducing(t *testing.T, c *kgo.Client, topic string, partitions int32) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for i := int32(0); t.Context().Err() == nil; i++ {
			c.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: i % partitions, Value: make([]byte, 1000)})
		}
	})
}

func TestAnyNodeReportsTheProducersOfTheWholeCluster(t *testing.T) {
	f := testcluster.StartThree(t)
	f.Create(1, testcluster.NewTopic("orders", 3, 3), testcluster.TopicOn("logs", 3))
	manual := kgo.RecordPartitioner(kgo.ManualPartitioner())
	keepProducing(t, f.Client(1, manual, kgo.ClientID("shop"), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression())), "orders", 3)
	keepProducing(t, f.Client(1, manual, kgo.ClientID("agent"), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.GzipCompression()),
		kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck())), "logs", 1)

	var r *producers.Report
	operator := f.Client(2)
	eventually.True(t, "a report with all partitions", func() bool {
		r = must.Get(producers.Call(testcluster.Context(t), testcluster.Direct(operator), 200*time.Millisecond))
		return len(r.Missing) == 0 && len(r.Producers) == 2 && r.Producers[0].Partitions == 3 && r.Producers[1].Partitions == 1
	})
	shop, agent := r.Producers[0], r.Producers[1]
	if shop.ClientID != "shop" || shop.Topic != "orders" || shop.Library != producers.FranzGo || shop.Host != "127.0.0.1" || shop.User != "ANONYMOUS" ||
		shop.Codec != "none" || shop.Acks != "all" || !shop.Idempotent || shop.RecordsPerBatch != 1 || shop.BytesPerBatch != 1070 ||
		shop.InFlightMax != 1 || shop.Connections != 3 || shop.TopicPartitions != 3 || shop.RequestMillis <= 0 {
		t.Errorf("%+v", shop)
	}
	if agent.ClientID != "agent" || agent.Codec != "gzip" || agent.Acks != "1" || agent.Idempotent || agent.BytesPerBatch >= 200 {
		t.Errorf("%+v", agent)
	}
	if len(r.Nodes) != 3 || r.Nodes[2].FlushesPerSecond == 0 {
		t.Errorf("%+v", r.Nodes)
	}
	for id := range f.Nodes {
		if f.Broker(id).Producers.Watched() {
			t.Errorf("node %d still traces requests", id)
		}
	}
}

func TestWatchingNeedsAlterOnTheCluster(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.Authorized(t))
	c := testcluster.Client(t, b)
	for op, allowed := range map[kmsg.ACLOperation]bool{kmsg.ACLOperationDescribe: false, kmsg.ACLOperationAlter: true} {
		testcluster.Impose(b, testcluster.Grant(kmsg.ACLPermissionTypeAllow, op, kmsg.ACLResourceTypeCluster))
		_, err := producers.Call(testcluster.Context(t), c, producers.WindowMin)
		if allowed && err != nil || !allowed && (err == nil || !strings.Contains(err.Error(), "Alter on the cluster")) {
			t.Errorf("with %v: %v", op, err)
		}
	}
}

func TestShutdownEndsAWatch(t *testing.T) {
	b, stop := testcluster.StartBroker(t, t.TempDir())
	ended := make(chan error, 1)
	go func() {
		_, err := b.Overview().WatchProducers(context.WithoutCancel(t.Context()), producers.WindowMax)
		ended <- err
	}()
	eventually.True(t, "an open window", b.Producers.Watched)
	stop()
	if err := <-ended; err == nil {
		t.Error("a watch that was cut short has a report")
	}
	if _, err := b.Overview().WatchProducers(t.Context(), time.Hour); err == nil || !strings.Contains(err.Error(), "1m0s") {
		t.Errorf("a window of an hour: %v", err)
	}
}

func TestABrokerObservesWhetherAProducersTopicCaches(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b, kgo.ProducerLinger(0))
	for _, on := range []string{"true", "false"} {
		testcluster.CreateTopic(t, c, on, 1, "write.caching", on)
		keepProducing(t, c, on, 1)
	}
	var seen []producers.Usage
	eventually.True(t, "batches for both topics", func() bool {
		seen = b.Producers.Watch(t.Context(), producers.WindowMin).Usages
		return len(seen) == 2
	})
	for _, u := range seen {
		if u.Caching != (u.Topic == "true") {
			t.Errorf("%+v", u)
		}
	}
}
