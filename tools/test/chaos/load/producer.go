package load

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/testrecords"
	"millrace/tools/test/chaos/history"
)

// Producer sends bursts of numbered records.
type Producer struct {
	number int
	acks   history.Acks
	rate   float64
	size   int
	target *Target
	client producing
	random *rand.Rand

	mu      sync.Mutex
	sent    int64
	waiting map[int64]bool // numbers of the records without an answer

	// mustDeliver is set if the client retries without a limit and the broker has no reason to refuse a record.
	mustDeliver bool
	drips       bool // see ProbeIdempotence
}

// producing is the part of kgo.Client that a Producer needs.
type producing interface {
	Produce(ctx context.Context, r *kgo.Record, answer func(*kgo.Record, error))
	Flush(ctx context.Context) error
	Close()
}

// burstMax is the maximum number of records in a burst. All go to one partition.
const burstMax = 20

// paces are factors of the rate, between which a producer changes: some bugs need an idle log, others one that always has
// new records.
var paces = [...]float64{0.1, 1, 1, 2, 4}

const (
	spellMin = time.Second
	spellMax = 5 * time.Second
)

// acksOf returns the acknowledgements of a producer: half of the producers are idempotent, a quarter uses acks=all and a
// quarter acks=1.
func acksOf(number int) history.Acks {
	switch {
	case number%2 == 0:
		return history.Idempotent
	case number%4 == 1:
		return history.All
	default:
		return history.One
	}
}

// NewProducer returns a producer that sends rate records per second, with values of up to size bytes. Rate 0 means no limit.
func NewProducer(t *Target, number int, rate float64, size int, seed uint64) (*Producer, error) {
	p := newProducer(t, number, acksOf(number), rate, size, seed)
	opts := []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(time.Duration(p.random.IntN(8)) * time.Millisecond), kgo.MaxBufferedRecords(1000),
		kgo.ProduceRequestTimeout(3 * time.Second), compressionOf(number),
		kgo.RecordRetries(1 << 30), kgo.UnknownTopicRetries(-1),
	}
	switch p.acks {
	case history.Idempotent: // retries without a limit, because it must not lose track of a record
	case history.All:
		opts = append(opts, kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(4))
	case history.One:
		opts = append(opts, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.MaxProduceRequestsInflightPerBroker(4))
	}
	switch {
	case t.Standalone && p.acks == history.One:
		p.acks = history.All // the leader is the only replica, so the history holds it to the same rules
	case !t.Standalone && p.acks != history.Idempotent:
		opts = append(opts, kgo.RecordDeliveryTimeout(10*time.Second))
	}
	client, err := t.client(opts...)
	p.client, p.mustDeliver = client, t.Standalone
	return p, err
}

func newProducer(t *Target, number int, acks history.Acks, rate float64, size int, seed uint64) *Producer {
	return &Producer{number: number, acks: acks, rate: rate, size: size, target: t, waiting: map[int64]bool{}, random: rand.New(rand.NewPCG(seed, uint64(number)))}
}

// Run sends records until loading ends. Then it waits until all of them are answered or draining ends.
func (p *Producer) Run(loading, draining context.Context) {
	defer p.client.Close()
	next, rate, spell := uint64(0), p.rate, time.Time{}
	for op := int64(1); loading.Err() == nil; op++ {
		if now := time.Now(); now.After(spell) {
			rate = p.rate * paces[p.random.IntN(len(paces))]
			spell = now.Add(spellMin + time.Duration(p.random.Int64N(int64(spellMax-spellMin))))
		}
		w := history.Where{Topic: p.target.Topics[p.random.IntN(len(p.target.Topics))], Partition: p.random.Int32N(p.target.Partitions)}
		n := 1 + p.random.IntN(burstMax)
		for range n {
			p.send(draining, w, testrecords.New(p.number, next), op)
			next++
			if p.drips && rate > 0 {
				rest(loading, max(dripMin, time.Duration(float64(time.Second)/rate)))
			}
		}
		if !p.drips && rate > 0 {
			rest(loading, time.Duration(float64(n)/rate*float64(time.Second)))
		}
	}
	_ = p.client.Flush(draining) // Waiting returns the number of unanswered records
}

func (p *Producer) send(ctx context.Context, w history.Where, i testrecords.ID, op int64) {
	value := make([]byte, testrecords.Header+p.random.IntN(p.size))
	testrecords.PutCompressible(value, i)
	e := history.Event{Kind: history.Send, Client: int32(p.number), Where: w, ID: i, Op: op, Acks: p.acks}
	p.mu.Lock()
	number := p.sent
	p.sent++
	p.waiting[number] = true
	p.mu.Unlock()
	p.target.Recorder.Add(e)
	p.client.Produce(ctx, &kgo.Record{Topic: w.Topic, Partition: w.Partition, Key: []byte{byte(p.number), byte(i)}, Value: value}, func(r *kgo.Record, err error) {
		p.mu.Lock()
		delete(p.waiting, number)
		p.mu.Unlock()
		e.Kind, e.Offset = history.Ack, r.Offset
		if err != nil {
			e.Kind, e.Offset, e.Text = history.Fail, 0, err.Error()
		}
		p.target.Recorder.Add(e)
		if err != nil && p.mustDeliver && ctx.Err() == nil {
			p.target.Recorder.Brokef("%v has failed in spite of retries: %v", i, err)
		}
	})
}

// Waiting returns the number of sent records without an answer.
func (p *Producer) Waiting() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int64(len(p.waiting))
}

// Sent returns the number of records that were sent.
func (p *Producer) Sent() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sent
}

// Oldest returns the number of the first record without an answer, counted from 0; false if there is none.
func (p *Producer) Oldest() (number int64, waits bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) == 0 {
		return 0, false
	}
	return slices.Min(slices.Collect(maps.Keys(p.waiting))), true
}
