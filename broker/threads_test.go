package broker_test

import (
	"bytes"
	"fmt"
	"testing"

	"millrace/broker"
	"millrace/broker/config"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shapeConfig is the configuration of a broker with so many event loops and small shards.
func shapeConfig(t testing.TB, loops, shards int) *config.Broker {
	return testcluster.SmallConfig(t, "num.network.threads", fmt.Sprint(loops), "millrace.shards", fmt.Sprint(shards), "millrace.commit.max.bytes", "65536",
		"millrace.wal.file.bytes", "262144", "message.max.bytes", "32768")
}

// shapes are numbers of loops and shards: all on one thread, loops beside the drivers, drivers beside the loops, and a large machine.
var shapes = [][2]int{{1, 1}, {3, 2}, {2, 4}, {16, 8}}

// pipelineProduce sends n requests in one write, each with a batch for the partitions below parts.
func pipelineProduce(c *testcluster.Conn, n int, parts int32) {
	req := testcluster.ProduceRequest("t", -1, nil)
	req.Topics[0].Partitions = nil
	for p := range parts {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: testcluster.Batch(10)})
	}
	var all bytes.Buffer
	for corr := range n {
		all.Write(testcluster.Framed(req, int32(corr)))
	}
	if _, err := c.Write(all.Bytes()); err != nil {
		c.T.Fatal(err)
	}
}

// acknowledgements reads the responses of pipeline, and calls each for every batch.
func acknowledgements(c *testcluster.Conn, n int, each func(partition int32, offset int64)) {
	for want := range n {
		resp := testcluster.ProduceRequest("t", -1, nil).ResponseKind().(*kmsg.ProduceResponse)
		corr, body, err := c.Receive(testcluster.ClientPatience)
		if err == nil && resp.IsFlexible() {
			body = body[1:]
		}
		if err != nil || int(corr) != want || resp.ReadFrom(body) != nil {
			c.T.Fatalf("response %d came as %d (%v)", want, corr, err)
		}
		for _, p := range resp.Topics[0].Partitions {
			if p.ErrorCode != 0 {
				c.T.Fatalf("response %d, partition %d: error %d", want, p.Partition, p.ErrorCode)
			}
			each(p.Partition, p.BaseOffset)
		}
	}
}

func TestRequestsOverAllShardsAreAcknowledgedInOrderAndWhenDurable(t *testing.T) {
	t.Parallel()
	const conns, requests, parts = 6, 50, 8
	for _, shape := range shapes {
		t.Run(fmt.Sprintf("%d loops, %d shards", shape[0], shape[1]), func(t *testing.T) {
			b, _ := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) { o.Config = shapeConfig(t, shape[0], shape[1]) })
			testcluster.CreateTopic(t, testcluster.Client(t, b), "t", parts)
			var all []*testcluster.Conn
			for i := range conns {
				all = append(all, testcluster.Dial(t, b))
				pipelineProduce(all[i], requests, parts)
			}
			taken := map[[2]int64]bool{}
			for _, c := range all {
				var next [parts]int64
				acknowledgements(c, requests, func(p int32, offset int64) {
					key, durable := [2]int64{int64(p), offset}, b.Partitions.Get("t", p).Log().DurableEnd()
					if offset < next[p] || taken[key] || offset >= durable {
						t.Fatalf("partition %d: offset %d after %d, taken %v, durable end %d", p, offset, next[p]-1, taken[key], durable)
					}
					next[p], taken[key] = offset+1, true
				})
			}
			consumeCount(t, testcluster.Client(t, b, kgo.ConsumeTopics("t")), conns*requests*parts)
		})
	}
}

// consumeCount reads n records.
func consumeCount(t *testing.T, c *kgo.Client, n int) {
	for ctx := testcluster.Context(t); n > 0; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%d records are missing: %v", n, err)
		}
		n -= fetches.NumRecords()
	}
}

// No connection is on a thread that drives a shard, so only the drivers can send the batches to the follower.
func TestDriversReplicateWhatLoopsHaveAppended(t *testing.T) {
	t.Parallel()
	f := testcluster.New(t, 1, 2)
	f.Start(func(o *broker.Options) { o.Cluster.Bootstrap, o.Config = true, shapeConfig(t, 8, 2) }, 1, 2)
	f.Create(1, testcluster.NewTopic("t", 4, 2))
	c := f.Client(1, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0))
	for i := range 200 {
		if err := c.ProduceSync(testcluster.Context(t), kgo.StringRecord("v")).FirstErr(); err != nil {
			t.Fatalf("record %d: %v", i, err)
		}
	}
	consumeCount(t, f.Client(2, kgo.ConsumeTopics("t")), 200)
}

func TestATurnOfRequestsCrossesThreadsOnce(t *testing.T) {
	const requests = 100
	b, _ := testcluster.StartBroker(t, t.TempDir(), func(o *broker.Options) { o.Config = shapeConfig(t, 2, 1) })
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1)
	// One of the connections is on the loop that does not drive the shard.
	var c *testcluster.Conn
	for before := b.RemoteBatches().Load(); b.RemoteBatches().Load() == before; {
		c = testcluster.Dial(t, b)
		c.Produce(testcluster.ProduceRequest("t", -1, testcluster.Batch(10)))
	}
	crossings := func() (n uint64) {
		n, _ = b.FirstShard().Kicks()
		return n + b.Net.Stats().Posts
	}
	still := make(stillness)
	b.Net.Loops()[1].Post(still)
	pipelineProduce(c, requests, 1)
	before := crossings()
	close(still)
	acknowledgements(c, requests, func(int32, int64) {})
	// A driver that polls for another reason splits the turn's batches into several commit groups.
	if n := crossings() - before; n > requests/5 {
		t.Errorf("%d kicks and posts for %d requests that came in one turn", n, requests)
	}
}

// stillness is a task that holds up its loop until the channel is closed.
type stillness chan struct{}

func (s stillness) Run() { <-s }
