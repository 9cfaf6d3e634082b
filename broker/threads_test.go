package broker

import (
	"bytes"
	"fmt"
	"testing"

	"millrace/broker/config"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shapeConfig is the configuration of a broker with so many event loops and small shards.
func shapeConfig(t testing.TB, loops, shards int) *config.Broker {
	return fleetConfig(t, "num.network.threads", fmt.Sprint(loops), "millrace.shards", fmt.Sprint(shards), "millrace.commit.max.bytes", "65536",
		"millrace.wal.file.bytes", "262144", "message.max.bytes", "32768")
}

// shapes are numbers of loops and shards: all on one thread, loops beside the drivers, drivers beside the loops, and a large machine.
var shapes = [][2]int{{1, 1}, {3, 2}, {2, 4}, {16, 8}}

// pipeline sends n requests in one write, each with a batch for the partitions below parts.
func (c *rawConn) pipeline(n int, parts int32) {
	req := produceOf("t", -1, nil)
	req.Topics[0].Partitions = nil
	for p := range parts {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batchOf(10)})
	}
	var all bytes.Buffer
	for corr := range n {
		all.Write(framed(req, int32(corr)))
	}
	if _, err := c.Write(all.Bytes()); err != nil {
		c.t.Fatal(err)
	}
}

// acknowledgements reads the responses of pipeline, and calls each for every batch.
func (c *rawConn) acknowledgements(n int, each func(partition int32, offset int64)) {
	for want := range n {
		resp := produceOf("t", -1, nil).ResponseKind().(*kmsg.ProduceResponse)
		corr, body, err := c.receive(clientPatience)
		if err == nil && resp.IsFlexible() {
			body = body[1:]
		}
		if err != nil || int(corr) != want || resp.ReadFrom(body) != nil {
			c.t.Fatalf("response %d came as %d (%v)", want, corr, err)
		}
		for _, p := range resp.Topics[0].Partitions {
			if p.ErrorCode != 0 {
				c.t.Fatalf("response %d, partition %d: error %d", want, p.Partition, p.ErrorCode)
			}
			each(p.Partition, p.BaseOffset)
		}
	}
}

func TestRequestsOverAllShardsAreAcknowledgedInOrderAndWhenDurable(t *testing.T) {
	const conns, requests, parts = 6, 50, 8
	for _, shape := range shapes {
		t.Run(fmt.Sprintf("%d loops, %d shards", shape[0], shape[1]), func(t *testing.T) {
			b, _ := startBroker(t, t.TempDir(), func(o *Options) { o.Config = shapeConfig(t, shape[0], shape[1]) })
			mustCreate(t, client(t, b), "t", parts)
			var all []*rawConn
			for i := range conns {
				all = append(all, dialRaw(t, b))
				all[i].pipeline(requests, parts)
			}
			taken := map[[2]int64]bool{}
			for _, c := range all {
				var next [parts]int64
				c.acknowledgements(requests, func(p int32, offset int64) {
					key, durable := [2]int64{int64(p), offset}, b.partitions.Get("t", p).Log().DurableEnd()
					if offset < next[p] || taken[key] || offset >= durable {
						t.Fatalf("partition %d: offset %d after %d, taken %v, durable end %d", p, offset, next[p]-1, taken[key], durable)
					}
					next[p], taken[key] = offset+1, true
				})
			}
			consumeCount(t, client(t, b, kgo.ConsumeTopics("t")), conns*requests*parts)
		})
	}
}

// consumeCount reads n records.
func consumeCount(t *testing.T, c *kgo.Client, n int) {
	for ctx := testContext(t); n > 0; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%d records are missing: %v", n, err)
		}
		n -= fetches.NumRecords()
	}
}

// No connection is on a thread that drives a shard, so only the drivers can send the batches to the follower.
func TestDriversReplicateWhatLoopsHaveAppended(t *testing.T) {
	f := newFleet(t, 1, 2)
	f.start(func(o *Options) { o.Cluster.Bootstrap, o.Config = true, shapeConfig(t, 8, 2) }, 1, 2)
	f.create(1, newTopicRequest("t", 4, 2))
	c := f.client(1, kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0))
	for i := range 200 {
		if err := c.ProduceSync(testContext(t), kgo.StringRecord("v")).FirstErr(); err != nil {
			t.Fatalf("record %d: %v", i, err)
		}
	}
	consumeCount(t, f.client(2, kgo.ConsumeTopics("t")), 200)
}

func TestATurnOfRequestsCrossesThreadsOnce(t *testing.T) {
	const requests = 100
	b, _ := startBroker(t, t.TempDir(), func(o *Options) { o.Config = shapeConfig(t, 2, 1) })
	mustCreate(t, client(t, b), "t", 1)
	// One of the connections is on the loop that does not drive the shard.
	var c *rawConn
	for before := b.remoteBatches.Load(); b.remoteBatches.Load() == before; {
		c = dialRaw(t, b)
		c.produce(produceOf("t", -1, batchOf(10)))
	}
	crossings := func() (n uint64) {
		n, _ = b.drivers[0].shard.Kicks()
		return n + b.net.Stats().Posts
	}
	still := make(stillness)
	b.net.Loops()[1].Post(still)
	c.pipeline(requests, 1)
	before := crossings()
	close(still)
	c.acknowledgements(requests, func(int32, int64) {})
	// A driver that polls for another reason splits the turn's batches into several commit groups.
	if n := crossings() - before; n > requests/5 {
		t.Errorf("%d kicks and posts for %d requests that came in one turn", n, requests)
	}
}
