package load

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/testrecords"
	"millrace/tools/test/chaos/history"
)

// Burster is a producer with acks=all that offers all its records at once. Like librdkafka by default, it is not idempotent, has
// many requests in flight, and repeats those that time out. One burst may run at a time.
type Burster struct{ sent uint64 }

// Burst is the outcome of a burst.
type Burst struct {
	Sent, Acked int64 // records
	Repeated    int64 // requests that timed out or failed; if records are unanswered, also those that were in flight
	First       int64 // the end offset before the burst
}

const (
	burstTimeout    = 5 * time.Second // of a request
	burstInFlight   = 128
	burstValueMax   = 20_000
	burstBatchBytes = 512 << 10
)

// Send sends about so many bytes to the first partition of t, which must have no other producer. It calls begin before that, when the
// leader has accepted a first record. It returns when all records are answered or ctx ends.
func (b *Burster) Send(ctx context.Context, t *Target, bytes int, begin func() error) (Burst, error) {
	var requests produceCounter
	client, err := t.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MaxProduceRequestsInflightPerBroker(burstInFlight), kgo.ProducerBatchMaxBytes(burstBatchBytes), kgo.ProduceRequestTimeout(burstTimeout),
		kgo.RequestTimeoutOverhead(10*time.Second), // a write waits while the broker holds the producer back
		kgo.RecordRetries(1<<30), kgo.UnknownTopicRetries(-1), kgo.WithHooks(&requests))
	if err != nil {
		return Burst{}, err
	}
	p := newProducer(t, BursterNumber, history.All, 0, burstValueMax, b.sent)
	p.client = client
	defer func() {
		client.Close()
		for p.Waiting() > 0 { // Close fails them in the background, and no event may follow the end of the run
			time.Sleep(time.Millisecond)
		}
	}()
	w := history.Where{Topic: t.Topics[0]}
	send := func(records int) error {
		for range records {
			p.send(ctx, w, testrecords.New(BursterNumber, b.sent), 0)
			b.sent++
		}
		if err := client.Flush(ctx); err != nil {
			return err
		}
		for requests.stored.Load() < requests.acked.Load() { // the client reports batches in the background
			time.Sleep(time.Millisecond)
		}
		return nil
	}
	if err := send(1); err != nil {
		return Burst{}, err
	}
	ends, err := t.Ends(ctx)
	if err != nil {
		return Burst{}, err
	}
	if err := begin(); err != nil {
		return Burst{}, err
	}
	acked, repeated, records := requests.acked.Load(), requests.open.Load(), bytes/(burstValueMax/2)
	_ = send(records) // Acked shows whether ctx has ended first
	return Burst{Sent: int64(records), Acked: requests.acked.Load() - acked, Repeated: requests.open.Load() - repeated, First: ends[w]}, nil
}

// produceCounter has the hooks of a client that writes to one partition, so that each request has one batch.
type produceCounter struct {
	open   atomic.Int64 // requests that were written and have not succeeded
	stored atomic.Int64 // records of the requests that have succeeded
	acked  atomic.Int64 // records that were reported as acknowledged
}

// OnBrokerWrite implements kgo.HookBrokerWrite.
func (c *produceCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.Produce.Int16() {
		c.open.Add(1)
	}
}

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (c *produceCounter) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.ProduceBatchMetrics) {
	c.open.Add(-1)
	c.stored.Add(int64(m.NumRecords))
}

// OnProduceRecordUnbuffered implements kgo.HookProduceRecordUnbuffered.
func (c *produceCounter) OnProduceRecordUnbuffered(_ *kgo.Record, err error) {
	if err == nil {
		c.acked.Add(1)
	}
}
