package load

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/testrecords"
	"millrace/tools/test/chaos/history"
)

// Appender appends to lists in transactions. Each partition of the target is a list.
type Appender struct {
	number       int
	target       *Target
	random       *rand.Rand
	client       *kgo.Client // if nil, the next transaction creates a client, which aborts the open transaction of the last one
	next         uint64      // number of the next element
	transactions int64
}

const (
	appendsMax = 8 // maximum number of elements in a transaction
	// appendingMax is the transaction timeout, after which the coordinator aborts the transaction of a client that has
	// disappeared or cannot reach a leader.
	appendingMax = 10 * time.Second
	appenderRest = 50 * time.Millisecond // maximum pause after each transaction
)

// NewAppender returns the appender with number n.
func NewAppender(t *Target, n int, seed uint64) *Appender {
	return &Appender{number: FirstAppender + n, target: t, random: rand.New(rand.NewPCG(seed, uint64(FirstAppender+n)))}
}

// Run appends until loading ends. Then it waits until no transaction is open, or until draining ends.
func (a *Appender) Run(loading, draining context.Context) error {
	defer a.leave()
	for loading.Err() == nil && draining.Err() == nil {
		if err := a.transact(draining); err != nil {
			return err
		}
		select {
		case <-loading.Done():
		case <-time.After(time.Duration(a.random.Int64N(int64(appenderRest)))):
		}
	}
	a.leave()
	for draining.Err() == nil {
		if err := a.join(); err != nil {
			return err
		}
		if _, _, err := a.client.ProducerID(draining); err == nil {
			return nil
		}
		a.leave()
	}
	return nil
}

func (a *Appender) join() (err error) {
	if a.client == nil {
		a.client, err = a.target.client(kgo.TransactionalID("appender-"+string(rune('a'+a.number-FirstAppender))), kgo.TransactionTimeout(appendingMax), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(3*time.Second), kgo.RecordRetries(1<<30), kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(2*appendingMax))
	}
	return err
}

func (a *Appender) leave() {
	if a.client != nil {
		a.client.Close()
		a.client = nil
	}
}

// transact runs one transaction and records its outcome as far as the client knows it.
func (a *Appender) transact(ctx context.Context) error {
	if err := a.join(); err != nil {
		return err
	}
	if err := a.client.BeginTransaction(); err != nil {
		a.leave()
		return nil // the next transaction creates a new client
	}
	a.transactions++
	failed := a.produce(ctx, a.elements())
	outcome := history.Event{Kind: history.Aborted, Client: int32(a.number), Op: a.transactions}
	switch choice := a.random.IntN(10); {
	case failed != nil || choice == 0: // the next client with this transactional id aborts the transaction
		a.leave()
	case choice == 1:
		if err := a.client.EndTransaction(ctx, kgo.TryAbort); err != nil {
			a.leave()
		}
	default:
		outcome.Kind = history.Committed
		if err := a.client.EndTransaction(ctx, kgo.TryCommit); err != nil {
			outcome.Kind, outcome.Text = history.Undecided, err.Error()
			a.leave()
		}
	}
	a.target.Recorder.Add(outcome)
	return nil
}

// produce waits for the responses to the records, or until ctx ends. ProduceSync would wait beyond that, because franz-go
// gives up an idempotent record that it has sent only when its client is closed.
func (a *Appender) produce(ctx context.Context, records []*kgo.Record) error {
	var first kgo.FirstErrPromise
	for _, r := range records {
		a.client.Produce(ctx, r, first.Promise())
	}
	if err := a.client.Flush(ctx); err != nil {
		return err
	}
	return first.Err()
}

// elements creates the records of a transaction, each for a random list, and records that they will be appended.
func (a *Appender) elements() []*kgo.Record {
	records := make([]*kgo.Record, 1+a.random.IntN(appendsMax))
	events := make([]history.Event, len(records))
	for i := range records {
		w := history.Where{Topic: a.target.Topics[a.random.IntN(len(a.target.Topics))], Partition: a.random.Int32N(a.target.Partitions)}
		id := testrecords.New(a.number, a.next)
		a.next++
		value := make([]byte, testrecords.Header+a.random.IntN(100))
		testrecords.Put(value, id)
		records[i] = &kgo.Record{Topic: w.Topic, Partition: w.Partition, Value: value}
		events[i] = history.Event{Kind: history.Append, Client: int32(a.number), Where: w, Op: a.transactions, ID: id}
	}
	a.target.Recorder.Add(events...)
	return records
}
