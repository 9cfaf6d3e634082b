package broker_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A request above the quota is answered at once; what comes behind it waits.
func TestProduceAboveTheQuota(t *testing.T) {
	records := testcluster.Batch(100_000)
	size := float64(len(testcluster.Framed(testcluster.ProduceRequest("t", 1, records), 1)) - 4)
	for _, acks := range []int16{1, 0} {
		b, _ := testcluster.StartBroker(t, t.TempDir())
		testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1)
		// A hundredth too much of ten seconds' worth.
		testcluster.SetQuota(t, b, "producer_byte_rate", math.Floor(size/10/1.01), "client-id", "hostile")
		c := testcluster.Dial(t, b)
		began := b.Now()
		if acks == 0 {
			_, _ = c.Write(testcluster.Framed(testcluster.ProduceRequest("t", 0, records), 1))
		} else if wait := c.Produce(testcluster.ProduceRequest("t", acks, records)).ThrottleMillis; wait < 99 || wait > 102 {
			t.Errorf("told to wait for %d ms, want 100", wait)
		}
		c.Produce(testcluster.ProduceRequest("t", -1, testcluster.Batch(1)))
		if took := b.Now().Sub(began); took < 95*time.Millisecond {
			t.Errorf("acks=%d: the next request was answered after %v", acks, took)
		}
	}
}

// bytesWithin holds what a client may do in a time against its quota of a second, with a window of two seconds.
func bytesWithin(t *testing.T, n, perSecond int, took time.Duration) {
	t.Helper()
	if least := time.Duration(float64(n)/float64(perSecond)*float64(time.Second)) - 2*time.Second; took < least {
		t.Errorf("%d bytes within %v, with a quota of %d a second", n, took, perSecond)
	}
}

// The clients wait by themselves, or the broker does not read them: their rate is bounded either way.
func TestClientsAreSlowedToTheirQuota(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for real timers for seconds")
	}
	const rate, size, n = 100_000, 10_000, 24
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.With(t, "quota.window.num", "2"))
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1)
	testcluster.SetQuota(t, b, "producer_byte_rate", rate, "user", "ANONYMOUS")
	testcluster.SetQuota(t, b, "consumer_byte_rate", rate, "user", "", "client-id", "")
	p := testcluster.Client(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.DefaultProduceTopic("t"))
	value := bytes.Repeat([]byte("x"), size)
	began := b.Now()
	for range n {
		if err := p.ProduceSync(testcluster.Context(t), &kgo.Record{Value: value}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	bytesWithin(t, n*size, rate, b.Now().Sub(began))

	began = b.Now()
	for i, r := range testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("t"), kgo.FetchMaxBytes(1<<20)), n) {
		if r.Offset != int64(i) || len(r.Value) != size {
			t.Fatalf("record %d: offset %d, %d bytes", i, r.Offset, len(r.Value))
		}
	}
	bytesWithin(t, n*size, rate, b.Now().Sub(began))
	var page strings.Builder
	b.WriteMetrics(&page)
	if strings.Contains(page.String(), `millrace_throttled_total{quota="produce"} 0`) || strings.Contains(page.String(), `millrace_throttled_total{quota="fetch"} 0`) {
		t.Error("the metrics know of nobody who had to wait")
	}
}

// A fetch above the quota is answered with nothing, and with nothing lost.
func TestFetchAboveTheQuota(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1)
	c := testcluster.Dial(t, b)
	for range 3 {
		c.Produce(testcluster.ProduceRequest("t", 1, testcluster.Batch(70_000))) // two exceed the quota of a window, however slow the test is
	}
	testcluster.SetQuota(t, b, "consumer_byte_rate", 10_000, "client-id", "hostile")
	req := testcluster.FetchRequest(12, "t", 0)
	req.SessionEpoch = 0
	c = testcluster.Dial(t, b)
	got := c.Fetch(req, 30*time.Second)
	if n := len(got.Topics[0].Partitions[0].RecordBatches); got.ThrottleMillis != 0 || n < 50_000 || n > 100_000 || got.SessionID == 0 {
		t.Errorf("the first fetch: %d bytes, wait for %d ms, session %d", n, got.ThrottleMillis, got.SessionID)
	}
	sessions := b.FetchSessions()
	c = testcluster.Dial(t, b)
	if again := c.Fetch(req, 30*time.Second); again.ThrottleMillis <= 0 || len(again.Topics) != 0 || again.SessionID != 0 || b.FetchSessions() != sessions {
		t.Errorf("the second fetch: %+v, %d sessions", again, b.FetchSessions())
	}
	c = testcluster.Dial(t, b)
	req.SessionID, req.SessionEpoch, req.Topics = got.SessionID, 1, nil
	if again := c.Fetch(req, 30*time.Second); again.ThrottleMillis <= 0 || len(again.Topics) != 0 || again.SessionID != got.SessionID {
		t.Errorf("the second fetch of the session: %+v", again)
	}
	testcluster.SetQuota(t, b, "consumer_byte_rate", -1, "client-id", "hostile")
	c = testcluster.Dial(t, b)
	req.SessionEpoch = 2
	if all := c.Fetch(req, 30*time.Second); all.ThrottleMillis != 0 || len(all.Topics[0].Partitions[0].RecordBatches) < 150_000 {
		t.Errorf("without a quota: %d ms, %d topics", all.ThrottleMillis, len(all.Topics))
	}
}

// The batch is larger than the quota of a window, and the consumer has used some of that.
func TestALargeBatchReachesAThrottledConsumer(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1)
	c := testcluster.Dial(t, b)
	c.Produce(testcluster.ProduceRequest("t", 1, testcluster.Batch(1000)))
	testcluster.SetQuota(t, b, "consumer_byte_rate", 10_000, "client-id", "hostile")
	req := testcluster.FetchRequest(12, "t", 0)
	c.Fetch(req, 30*time.Second)
	c.Produce(testcluster.ProduceRequest("t", 1, testcluster.Batch(200_000)))
	req.Topics[0].Partitions[0].FetchOffset = 1
	got := c.Fetch(req, 30*time.Second)
	if got.ThrottleMillis > 1000 {
		t.Fatalf("told to wait for %d ms, after a tenth of a second of the quota was used", got.ThrottleMillis)
	}
	if got.ThrottleMillis > 0 {
		got = c.Fetch(req, 30*time.Second)
	}
	if len(got.Topics) == 0 || len(got.Topics[0].Partitions[0].RecordBatches) < 200_000 {
		t.Fatalf("no records after the throttle time: %+v", got)
	}
	if next := c.Fetch(req, 30*time.Second); next.ThrottleMillis == 0 || len(next.Topics) != 0 {
		t.Errorf("the batch was not counted: wait for %d ms, %d topics", next.ThrottleMillis, len(next.Topics))
	}
}

func TestRequestTimeAboveTheQuota(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.SetQuota(t, b, "request_percentage", 1e-6, "client-id", "busy")
	c := testcluster.Client(t, b, kgo.ClientID("busy"))
	began := b.Now()
	for _, req := range []kmsg.Request{kmsg.NewPtrMetadataRequest(), kmsg.NewPtrListGroupsRequest()} {
		resp, err := testcluster.Direct(c).RetriableRequest(testcluster.Context(t), req)
		if err != nil {
			t.Fatal(err)
		}
		if wait, _ := resp.(kmsg.ThrottleResponse).Throttle(); wait != 1000 {
			t.Errorf("%T: wait for %d ms, want 1000", req, wait)
		}
	}
	if took := b.Now().Sub(began); took < 900*time.Millisecond {
		t.Errorf("two requests took %v", took)
	}
}

// The figures are those of Kafka's ControllerMutationQuotaTest: 20 tokens, two a second, and 30 partitions for each of two topics.
func TestMutationsAboveTheQuota(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.With(t, "controller.quota.window.num", "10"))
	testcluster.SetQuota(t, b, "controller_mutation_rate", 2, "client-id", "")
	testcluster.SetQuota(t, b, "controller_mutation_rate", 1e6, "client-id", "kgo")
	free := testcluster.Client(t, b)
	for _, tc := range []struct {
		create, grow, remove int16 // versions
		most                 int32 // ms to wait
		second               int16 // code of the second topic
	}{{7, 3, 6, 5000, errcode.ThrottlingQuotaExceeded}, {5, 2, 4, 20000, 0}} {
		names := []string{fmt.Sprint("a-", tc.create), fmt.Sprint("b-", tc.create)}
		// Each client id has tokens of its own.
		slow := func(what string, key, version int16) *kgo.Client {
			return testcluster.PinnedClient(t, b, key, version, kgo.ClientID(fmt.Sprint(what, tc.create)))
		}
		check := func(what string, wait int32, first, second int16) {
			t.Helper()
			if first != 0 || second != tc.second || wait > tc.most || wait < tc.most/2 {
				t.Errorf("%s: codes %d and %d, want 0 and %d; wait for %d ms, want %d", what, first, second, tc.second, wait, tc.most)
			}
		}
		created := testcluster.Ask(t, slow("create", 19, tc.create), testcluster.CreateRequest(testcluster.NewTopic(names[0], 30, 1), testcluster.NewTopic(names[1], 30, 1)))
		check("create", created.ThrottleMillis, created.Topics[0].ErrorCode, created.Topics[1].ErrorCode)
		if tc.second != 0 {
			testcluster.CreateTopic(t, free, names[1], 30)
		}
		grow := kmsg.NewPtrCreatePartitionsRequest()
		remove := kmsg.NewPtrDeleteTopicsRequest()
		grow.TimeoutMillis, remove.TimeoutMillis, remove.TopicNames = 10_000, 10_000, names
		for i := range names {
			g := kmsg.NewCreatePartitionsRequestTopic()
			g.Topic, g.Count = names[i], 60
			grow.Topics = append(grow.Topics, g)
			d := kmsg.NewDeleteTopicsRequestTopic()
			d.Topic = &names[i]
			remove.Topics = append(remove.Topics, d)
		}
		grown := testcluster.Ask(t, slow("grow", 37, tc.grow), grow)
		check("grow", grown.ThrottleMillis, grown.Topics[0].ErrorCode, grown.Topics[1].ErrorCode)
		if tc.second != 0 {
			grow.Topics = grow.Topics[1:]
			testcluster.Ask(t, free, grow)
			continue
		}
		// 20 tokens for 60 partitions twice.
		deleted := testcluster.Ask(t, slow("delete", 20, tc.remove), remove)
		if deleted.Topics[0].ErrorCode != 0 || deleted.Topics[1].ErrorCode != 0 || deleted.ThrottleMillis < 40_000 || deleted.ThrottleMillis > 50_000 {
			t.Errorf("delete: %+v", deleted)
		}
	}
	// A topic that is created on its first use counts, too.
	late := kgo.ClientID("late")
	testcluster.Ask(t, testcluster.Client(t, b, late), testcluster.CreateRequest(testcluster.NewTopic("c", 30, 1)))
	meta := kmsg.NewPtrMetadataRequest()
	meta.AllowAutoTopicCreation = true
	mt := kmsg.NewMetadataRequestTopic()
	mt.Topic = kmsg.StringPtr("first-use")
	meta.Topics = append(meta.Topics, mt)
	if resp := testcluster.Ask(t, testcluster.Client(t, b, late), meta); resp.Topics[0].ErrorCode != errcode.UnknownTopicOrPartition || resp.ThrottleMillis <= 0 {
		t.Errorf("first use: code %d, wait for %d ms", resp.Topics[0].ErrorCode, resp.ThrottleMillis)
	}
}

func TestConnectionsAboveTheQuota(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.With(t, "quota.window.num", "2"))
	testcluster.SetQuota(t, b, "connection_creation_rate", 1, "ip", "127.0.0.1")
	var conns []*testcluster.Conn
	for range 5 {
		conns = append(conns, testcluster.Dial(t, b))
	}
	served := 0
	for _, c := range conns {
		_, _ = c.Write(testcluster.Framed(kmsg.NewPtrMetadataRequest(), 1))
		if _, _, err := c.Receive(testcluster.ClientPatience); err == nil {
			served++
		} else if errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal("a connection was neither served nor closed")
		}
	}
	if served == 0 || served == len(conns) {
		t.Errorf("%d of %d connections were served", served, len(conns))
	}
	// Clients connect again until they are let in.
	if err := testcluster.Client(t, b).Ping(testcluster.Context(t)); err != nil {
		t.Error(err)
	}
	var page strings.Builder
	b.WriteMetrics(&page)
	for _, none := range []string{`millrace_throttled_total{quota="connection"} 0`, "millrace_connections_refused_rate_total 0"} {
		if strings.Contains(page.String(), none) {
			t.Errorf("metrics: %s", none)
		}
	}
}

// A quota costs a Produce request no allocation.
func TestProduceWithAQuotaAllocatesNothingMore(t *testing.T) {
	b, _ := testcluster.StartBroker(t, t.TempDir())
	measure := produceAllocations(t, b)
	without := measure()
	testcluster.SetQuota(t, b, "producer_byte_rate", 1e12, "user", "ANONYMOUS")
	testcluster.SetQuota(t, b, "request_percentage", 1e6, "user", "")
	if with := measure(); with > without {
		t.Errorf("%v allocations a request, %v without quotas", with, without)
	}
}

// produceAllocations creates a topic and returns a function that counts the allocations of a Produce request, from the client and back.
func produceAllocations(t *testing.T, b *testcluster.Broker) (measure func() float64) {
	t.Helper()
	if raceEnabled {
		t.Skip("the race detector allocates")
	}
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1)
	c := testcluster.Dial(t, b)
	request := testcluster.Framed(testcluster.ProduceRequest("t", 1, testcluster.Batch(100)), 1)
	answer := make([]byte, 1024)
	roundTrip := func() {
		if _, err := c.Write(request); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, answer[:4]); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(c, answer[:binary.BigEndian.Uint32(answer)]); err != nil {
			t.Fatal(err)
		}
	}
	return func() float64 {
		// The process does other things beside, so the least count is that of the request alone.
		least := testing.AllocsPerRun(1, roundTrip)
		for range 250 {
			least = min(least, testing.AllocsPerRun(1, roundTrip))
		}
		return least
	}
}
