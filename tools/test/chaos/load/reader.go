package load

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/testrecords"
	"millrace/tools/test/chaos/history"
)

// Reader reads all partitions from the start, and lists end offsets in between.
type Reader struct {
	number int32
	target *Target
	client *kgo.Client
	list   *lister
	random *rand.Rand

	positions
}

// positions has a consumer's positions, for callers that wait for the consumer.
type positions struct {
	mu   sync.Mutex
	next map[history.Where]int64
}

// Position returns the offset after the last record that was read.
func (p *positions) Position(w history.Where) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.next[w]
}

func (p *positions) passed(w history.Where, offset int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == nil {
		p.next = map[history.Where]int64{}
	}
	p.next[w] = max(p.next[w], offset+1)
}

// listEvery is the average number of polls of which one is followed by a request for an end offset.
const listEvery = 4

// NewReader returns a reader. Readers with odd numbers use read_committed.
func NewReader(t *Target, n int, seed uint64) (*Reader, error) {
	opts := append(consuming(), kgo.ConsumePartitions(t.beginnings()))
	if n%2 == 1 {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	client, err := t.client(opts...)
	if err != nil {
		return nil, err
	}
	r := &Reader{number: int32(FirstReader + n), target: t, client: client, random: rand.New(rand.NewPCG(seed, uint64(FirstReader+n)))}
	r.list = &lister{client: client, epochs: map[history.Where]int32{}}
	return r, nil
}

// consuming returns the options of all consumers. A consumer that loses its position starts again at the beginning, which
// the checker detects.
func consuming() []kgo.Opt {
	return []kgo.Opt{kgo.FetchMaxWait(300 * time.Millisecond), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())}
}

// Run reads until ctx ends.
func (r *Reader) Run(ctx context.Context) {
	defer r.client.Close()
	for op := int64(1); ctx.Err() == nil; op++ {
		polling, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		fetches := r.client.PollFetches(polling)
		cancel()
		events := shown(fetches, r.number, op, history.Poll)
		r.target.Recorder.Add(events...)
		for i := range events {
			if events[i].Kind == history.Poll {
				r.passed(events[i].Where, events[i].Offset)
			}
		}
		r.hear(fetches)
		if r.random.IntN(listEvery) == 0 {
			r.listOne(ctx)
		}
	}
}

// hear passes on the leader epochs in which the fetches were made, as one client would know them. Batches may have older
// epochs, and an old leader that does not know its successor yet would accept a request with its own epoch.
func (r *Reader) hear(fetches kgo.Fetches) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if _, epoch, err := r.client.PartitionLeader(p.Topic, p.Partition); err == nil {
			r.list.heard(history.Where{Topic: p.Topic, Partition: p.Partition}, epoch)
		}
	})
}

func (r *Reader) listOne(ctx context.Context) {
	w := history.Where{Topic: r.target.Topics[r.random.IntN(len(r.target.Topics))], Partition: r.random.Int32N(r.target.Partitions)}
	if offset, err := r.list.newest(ctx, w); err == nil {
		r.target.Recorder.Add(history.Event{Kind: history.List, Client: r.number, Where: w, Offset: offset, Epoch: r.list.epochs[w]})
	}
}

// read adds the id of a record to its event.
func read(e history.Event, value []byte) history.Event {
	var err error
	if e.ID, err = testrecords.Parse(value); err != nil {
		e.Kind, e.Text = history.Corrupt, err.Error()
	}
	return e
}

// shown returns the events for a poll, all of one kind. It ignores retriable errors.
func shown(fetches kgo.Fetches, client int32, op int64, kind history.Kind) []history.Event {
	var events []history.Event
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		w := history.Where{Topic: p.Topic, Partition: p.Partition}
		for _, r := range p.Records {
			events = append(events, read(history.Event{Kind: kind, Client: client, Where: w, Offset: r.Offset, Epoch: r.LeaderEpoch, Op: op}, r.Value))
		}
		var lost *kgo.ErrDataLoss
		switch {
		case p.Err == nil || errors.Is(p.Err, context.DeadlineExceeded) || errors.Is(p.Err, context.Canceled) || kgo.IsRetryableBrokerErr(p.Err):
		case errors.As(p.Err, &lost):
			events = append(events, history.Event{Kind: history.Lost, Client: client, Where: w, Offset: lost.ResetTo, Text: p.Err.Error()})
		default:
			events = append(events, history.Event{Kind: history.Note, Client: client, Where: w, Text: "fetch: " + p.Err.Error()})
		}
	})
	return events
}
