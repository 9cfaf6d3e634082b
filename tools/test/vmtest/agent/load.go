package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// batchPause limits the data that a fast guest writes while the host takes its next step.
const batchPause = 10 * time.Millisecond

// load is one producer for each partition of some topics.
type load struct {
	clients   []*kgo.Client
	producers sync.WaitGroup

	mu     sync.Mutex
	ledger Ledger
	err    error // the first that has ended a producer
}

func newClient(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options, kgo.SeedBrokers(kafkaAddress), kgo.DisableClientMetrics(),
		kgo.RequestTimeoutOverhead(patience), kgo.RetryTimeout(patience), kgo.MetadataMinAge(250*time.Millisecond))...)
}

// administer calls f with a new client and a time limit.
func administer(f func(context.Context, *kadm.Client) error) error {
	client, err := newClient()
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	return f(ctx, admin)
}

// CreateTopics creates topics. Their segments are small, so that a short load closes some.
func (a *Agent) CreateTopics(topics []Topic, _ *None) error {
	return administer(func(ctx context.Context, admin *kadm.Client) error {
		for _, t := range topics {
			settings := map[string]*string{"segment.bytes": new("4194304")}
			if t.Keys > 0 {
				settings = map[string]*string{"segment.bytes": new("65536"), "cleanup.policy": new("compact"), "min.cleanable.dirty.ratio": new("0.01")}
			}
			if _, err := admin.CreateTopic(ctx, t.Partitions, 1, settings, t.Name); err != nil {
				return fmt.Errorf("create %s: %w", t.Name, err)
			}
		}
		return nil
	})
}

// endOffsets returns the end of every partition of the topics.
func endOffsets(topics []Topic) (Ledger, error) {
	var names []string
	for _, t := range topics {
		names = append(names, t.Name)
	}
	ends := Ledger{}
	return ends, administer(func(ctx context.Context, admin *kadm.Client) error {
		listed, err := admin.ListEndOffsets(ctx, names...)
		if err = errors.Join(err, listed.Error()); err != nil {
			return fmt.Errorf("list the end offsets: %w", err)
		}
		listed.Each(func(o kadm.ListedOffset) { ends[Partition{o.Topic, o.Partition}] = o.Offset })
		return nil
	})
}

// StartLoad starts to append to all partitions of the topics, and returns the offsets at which it starts.
func (a *Agent) StartLoad(topics []Topic, start *Ledger) (err error) {
	if a.load != nil {
		return errors.New("a load is running already")
	}
	if *start, err = endOffsets(topics); err != nil {
		return errors.Join(err, a.broker.alive())
	}
	l := &load{ledger: maps.Clone(*start)}
	a.load = l
	for _, t := range topics {
		for number := range t.Partitions {
			// Each partition has its own connection, so that one that is offline delays no other.
			client, err := newClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
				kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(patience))
			if err != nil {
				return err
			}
			l.clients = append(l.clients, client)
			offset := (*start)[Partition{t.Name, number}]
			l.producers.Go(func() { l.fail(l.produce(client, t, number, offset)) })
		}
	}
	return nil
}

// produce appends from an offset on, with acks=all, until the client is closed.
func (l *load) produce(client *kgo.Client, t Topic, number int32, offset int64) error {
	for ; ; time.Sleep(batchPause) {
		var records []*kgo.Record
		for i := range t.Batch {
			records = append(records, t.record(number, offset+i))
		}
		if err := client.ProduceSync(context.Background(), records...).FirstErr(); err != nil {
			return fmt.Errorf("produce to %s-%d: %w", t.Name, number, err)
		}
		if records[0].Offset != offset {
			return fmt.Errorf("%s-%d: a record was acknowledged at offset %d, want %d", t.Name, number, records[0].Offset, offset)
		}
		offset += t.Batch
		l.mu.Lock()
		l.ledger[Partition{t.Name, number}] = offset
		l.mu.Unlock()
	}
}

func (l *load) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
	}
}

// Progress returns what has been acknowledged. It fails if the broker or a producer has ended.
func (a *Agent) Progress(_ None, ledger *Ledger) error {
	a.load.mu.Lock()
	defer a.load.mu.Unlock()
	*ledger = maps.Clone(a.load.ledger)
	return errors.Join(a.broker.alive(), a.load.err)
}

// StopLoad ends the producers, and returns what has been acknowledged. The broker need not be running.
func (a *Agent) StopLoad(_ None, ledger *Ledger) error {
	for _, client := range a.load.clients {
		a.load.producers.Go(client.Close)
	}
	a.load.producers.Wait()
	*ledger, a.load = a.load.ledger, nil
	return nil
}
