// Package clustertest tests package clients in running brokers. Beside that package's internal tests, the whole broker would be compiled again.
package clustertest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/broker/monitor/clients"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// repeat calls step until the test ends.
func repeat(t *testing.T, step func()) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for t.Context().Err() == nil {
			step()
		}
	})
}

// await watches until the row of a client is as wanted.
func await(t *testing.T, operator kmsg.Requestor, id string, wanted func(clients.Row) bool) {
	t.Helper()
	eventually.NoError(t, "the row of "+id, func() error {
		r := must.Get(clients.Call(testcluster.Context(t), operator, 300*time.Millisecond))
		if len(r.Missing) > 0 || !slices.ContainsFunc(r.Clients, func(c clients.Row) bool { return c.ClientID == id && wanted(c) }) {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
}

func TestAnyNodeNamesTheClientsOfTheWholeCluster(t *testing.T) {
	f := testcluster.StartThree(t)
	f.Create(1, testcluster.TopicOn("history", 3))
	shop, reader := f.Client(1, kgo.ClientID("shop"), kgo.ProducerLinger(0)), f.Client(1, kgo.ClientID("backfill"), kgo.ConsumeTopics("history"))
	probe, lookup := f.Client(1, kgo.ClientID("probe")), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("absent")}}}
	repeat(t, func() { shop.ProduceSync(t.Context(), &kgo.Record{Topic: "history", Value: make([]byte, 1000)}) })
	repeat(t, func() { reader.PollFetches(t.Context()) })
	repeat(t, func() { _, _ = lookup.RequestWith(t.Context(), probe) })

	operator := testcluster.Direct(f.Client(2))
	await(t, operator, "backfill", func(c clients.Row) bool {
		return c.User == "ANONYMOUS" && c.Host == "127.0.0.1" && len(c.Topics) == 1 && c.Topics[0].Name == "history" && c.Topics[0].Out > 0 &&
			c.Out > c.Topics[0].Out && c.Requests[0].Name == "Fetch" && strings.Contains(c.Quota, "--client-id backfill --consume ")
	})
	await(t, operator, "shop", func(c clients.Row) bool {
		return len(c.Topics) == 1 && c.Topics[0].In > 0 && c.In > c.Topics[0].In && c.Out > 0 && strings.Contains(c.Quota, " --produce ")
	})
	await(t, operator, "probe", func(c clients.Row) bool {
		return len(c.Errors) == 1 && c.Errors[0].Name == "UNKNOWN_TOPIC_OR_PARTITION" && c.Out > 0 && strings.HasSuffix(c.Quota, " --request-time 1")
	})
}

func TestWatchingNeedsAlterOnTheCluster(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.Authorized(t))
	c := testcluster.Client(t, b)
	for op, allowed := range map[kmsg.ACLOperation]bool{kmsg.ACLOperationDescribe: false, kmsg.ACLOperationAlter: true} {
		testcluster.Impose(b, testcluster.Grant(kmsg.ACLPermissionTypeAllow, op, kmsg.ACLResourceTypeCluster))
		_, err := clients.Call(testcluster.Context(t), c, clients.WindowMin)
		if allowed && err != nil || !allowed && (err == nil || !strings.Contains(err.Error(), "Alter on the cluster")) {
			t.Errorf("with %v: %v", op, err)
		}
	}
}

func TestAPausedClientIsListedAndGoesOnWhenItsQuotaIsDeleted(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	operator := testcluster.Client(t, b)
	testcluster.CreateTopic(t, operator, "t", 1)
	testcluster.SetQuota(t, b, "producer_byte_rate", 10, "client-id", "hostile")
	c := testcluster.Dial(t, b)
	if wait := c.Produce(testcluster.ProduceRequest("t", 1, testcluster.Batch(100_000))).ThrottleMillis; wait < 600_000 {
		t.Fatalf("throttled for %d ms", wait)
	}
	await(t, operator, "hostile", func(c clients.Row) bool { return c.Throttled > 0 })
	testcluster.SetQuota(t, b, "producer_byte_rate", -1, "client-id", "hostile")
	if wait := c.Produce(testcluster.ProduceRequest("t", 1, testcluster.Batch(1))).ThrottleMillis; wait != 0 {
		t.Errorf("throttled for %d ms without a quota", wait)
	}
}

func TestBytesCountWhenTheyAreSent(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1)
	producer, size := testcluster.Dial(t, b), len(testcluster.Batch(1000))
	wantSent := func(when string, batches int) {
		t.Helper()
		_, ofPartition := b.Partitions.Get("t", 0).Traffic()
		var ofShards uint64
		for _, s := range b.Dirs.Stats().Shards {
			ofShards += s.MemoryReadBytes + s.FileReadBytes
		}
		ofTopic := testcluster.PartitionMetrics(t, b)[`millrace_topic_bytes_out_total{topic="t"}`]
		if want := int64(batches * size); ofPartition != want || int64(ofShards) != want || ofTopic != want {
			t.Errorf("%s, %d bytes were sent; the partition counts %d, the shards %d, the topic %d", when, want, ofPartition, ofShards, ofTopic)
		}
	}

	req := testcluster.FetchRequest(12, "t", 0)
	req.MinBytes, req.MaxWaitMillis = int32(20*size), 60_000
	consumer := testcluster.Dial(t, b)
	var fetching sync.WaitGroup
	fetching.Go(func() { consumer.Fetch(req, eventually.Patience) })
	for range 20 {
		producer.Produce(testcluster.ProduceRequest("t", -1, testcluster.Batch(1000)))
	}
	fetching.Wait()
	wantSent("after a wait for min.bytes", 20)

	testcluster.SetQuota(t, b, "consumer_byte_rate", 1, "client-id", "hostile")
	for range 3 { // the first gets one batch, and the others are throttled
		testcluster.Dial(t, b).Fetch(testcluster.FetchRequest(12, "t", 0), eventually.Patience)
	}
	wantSent("after throttled requests", 21)
	if in := testcluster.PartitionMetrics(t, b)[`millrace_topic_bytes_in_total{topic="t"}`]; in != int64(20*size) {
		t.Errorf("the topic counts %d of %d bytes in", in, 20*size)
	}
}

func TestRefusedRecordsAreCountedByError(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1)
	c := testcluster.Dial(t, b)
	c.Produce(testcluster.ProduceRequest("t", 1, testcluster.Batch(2<<20)))
	c.Produce(testcluster.ProduceRequest("t", 1, testcluster.Batch(10)))
	var page strings.Builder
	if b.WriteMetrics(&page); !strings.Contains(page.String(), `millrace_records_refused_total{error="MESSAGE_TOO_LARGE"} 1`+"\n") {
		t.Error(page.String())
	}
}
