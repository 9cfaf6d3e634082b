package load

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/testrecords"
	"millrace/tools/test/chaos/history"
)

// Prober sends one record to every partition. Its Position is after the last one that was acknowledged. One Probe may run at a time.
type Prober struct {
	Target *Target
	sent   uint64

	positions
}

// probeBytes makes a record larger than a packet.
const probeBytes = 2000

// Probe returns the partitions that have not acknowledged a record in time.
func (p *Prober) Probe(ctx context.Context, timeout time.Duration) (stuck []string, err error) {
	client, err := p.Target.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProduceRequestTimeout(3*time.Second), kgo.UnknownTopicRetries(-1), kgo.RecordRetries(1<<30))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var mu sync.Mutex
	p.Target.Everywhere(func(w history.Where) {
		e := history.Event{Kind: history.Send, Client: ProberNumber, Where: w, ID: testrecords.New(ProberNumber, p.sent), Acks: history.All}
		p.sent++
		p.Target.Recorder.Add(e)
		value := make([]byte, testrecords.Header+probeBytes)
		testrecords.Put(value, e.ID)
		client.Produce(ctx, &kgo.Record{Topic: w.Topic, Partition: w.Partition, Value: value}, func(r *kgo.Record, err error) {
			e.Kind, e.Offset = history.Ack, r.Offset
			if err != nil {
				e.Kind, e.Offset, e.Text = history.Fail, 0, err.Error()
				mu.Lock()
				stuck = append(stuck, fmt.Sprintf("%v: %v", w, err))
				mu.Unlock()
			} else {
				p.passed(w, r.Offset)
			}
			p.Target.Recorder.Add(e)
		})
	})
	_ = client.Flush(context.WithoutCancel(ctx)) // every record ends with ctx
	mu.Lock()
	defer mu.Unlock()
	return stuck, nil
}
