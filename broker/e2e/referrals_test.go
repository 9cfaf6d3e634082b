package e2e

import (
	"strings"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The broker cannot tell nodes that have ended from nodes that it does not reach, so one test covers both.
func TestBrokerWithoutTheOtherNodesServesReadersAndSendsTheRestOn(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the end of a lease")
	}
	const topic = testcluster.CallerTopic
	f := testcluster.New(t, 1, 2, 3).Failover()
	f.Start(testcluster.Bootstrap, 1, 2, 3)
	f.Create(1, testcluster.TopicOn(topic, 1, 2, 3))
	testcluster.ProduceN(t, f.Client(1), topic, 0, 10)
	b := f.Broker(1)
	eventually.True(t, "broker 1 leads with all replicas in sync", func() bool {
		p := b.Meta.Image().Partition(topic, 0)
		return p.Leader == 1 && len(p.ISR) == 3 && b.Partitions.Get(topic, 0).HighWatermark() == 10
	})
	for _, id := range []int32{2, 3} {
		must.OK(t, f.Broker(id).Meta.Close()) // without a handover
	}
	f.StopNode(2)
	f.StopNode(3)
	eventually.True(t, "the broker is cut off", b.View.Referrals().Active)
	if why := b.NotReady(); !strings.Contains(why, "no lease") {
		t.Errorf("readiness: %q", why)
	}
	leader := func(c *testcluster.Conn) int32 {
		return c.MustSend(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse).Topics[0].Partitions[0].Leader
	}
	fetch := func(c *testcluster.Conn, offset int64) kmsg.FetchResponseTopicPartition {
		req := testcluster.FetchRequest(12, topic, 0)
		req.MaxWaitMillis, req.Topics[0].Partitions[0].FetchOffset = 600_000, offset
		return c.Fetch(req, eventually.Patience).Topics[0].Partitions[0]
	}

	reader := testcluster.Dial(t, b)
	if id, p := leader(reader), fetch(reader, 0); id != 1 || p.ErrorCode != errcode.None || len(p.RecordBatches) == 0 {
		t.Fatalf("a new consumer gets leader %d, and %+v", id, p)
	}
	if p := fetch(reader, 10); p.ErrorCode != errcode.None || p.HighWatermark != 10 {
		t.Errorf("the consumer does not see the end: %+v", p)
	}
	for name, refused := range map[string]func(*testcluster.Conn) int16{
		"a consumer at the end": func(c *testcluster.Conn) int16 { fetch(c, 10); return fetch(c, 10).ErrorCode },
		"acks=all": func(c *testcluster.Conn) int16 {
			return c.Produce(testcluster.ProduceRequest(topic, -1, testcluster.Batch(1))).Topics[0].Partitions[0].ErrorCode
		},
		"acks=1": func(c *testcluster.Conn) int16 {
			return c.Produce(testcluster.ProduceRequest(topic, 1, testcluster.Batch(1))).Topics[0].Partitions[0].ErrorCode
		},
		"a request for the end": func(c *testcluster.Conn) int16 {
			return c.MustSend(testcluster.LatestOffsets(0)).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode
		},
	} {
		c := testcluster.Dial(t, b)
		eventually.True(t, name+" is sent to broker 2", func() bool { return refused(c) == errcode.NotLeaderOrFollower && leader(c) == 2 })
	}
}
