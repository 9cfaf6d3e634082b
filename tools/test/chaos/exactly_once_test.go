package main

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/tools/test/chaos/cluster"
)

// Programs that read, process and write in transactions write each record once, although brokers are killed meanwhile.
func TestReadProcessWriteIsExactlyOnce(t *testing.T) {
	for name, nodes := range map[string]int{"alone": 1, "cluster": 3} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(t)
			c, err := cluster.New(cluster.Options{Binary: o.binary, Dir: o.dir, Nodes: nodes, Args: o.args})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = c.Close() })
			if err := c.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			readProcessWrite(t, c.Nodes, c.Seeds())
		})
	}
}

func readProcessWrite(t *testing.T, nodes []*cluster.Node, brokers []string) {
	const n, workers, kills, in, out = 6000, 3, 4, "in", "out"
	ctx, done := context.WithTimeout(t.Context(), 3*time.Minute)
	defer done()
	reader := newClient(t, brokers, kgo.ConsumeTopics(out), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200*time.Millisecond))
	defer reader.Close()
	if _, err := kadm.NewClient(reader).CreateTopics(ctx, 4, -1, nil, in, out); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer done()
	running.Go(func() { writeInTransactions(ctx, t, brokers, in, n) })
	for i := range workers {
		running.Go(func() { processExactlyOnce(ctx, t, brokers, fmt.Sprint("worker-", i), in, out) })
	}
	running.Go(func() {
		for i := range kills {
			select {
			case <-ctx.Done():
				return
			case <-time.After(1500 * time.Millisecond):
			}
			p := nodes[i%len(nodes)]
			if err := p.Kill(); err != nil {
				t.Error(err)
			}
			if err := p.Start(ctx); err != nil && ctx.Err() == nil {
				t.Error(err)
			}
		}
	})
	seen := make([]int, n)
	for left, quiet := n, 0; quiet < 10; { // what comes twice may come late
		poll, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		reader.PollFetches(poll).EachRecord(func(r *kgo.Record) {
			i, err := strconv.Atoi(string(r.Value))
			if err != nil {
				t.Errorf("offset %d: %v", r.Offset, err)
				return
			}
			if seen[i]++; seen[i] == 1 {
				left--
			}
		})
		cancel()
		if left == 0 {
			quiet++
		}
		if ctx.Err() != nil {
			t.Fatalf("%d of %d records are missing", left, n)
		}
	}
	for i, times := range seen {
		if times != 1 {
			t.Errorf("record %d was read %d times", i, times)
		}
	}
}

func newClient(t *testing.T, brokers []string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(brokers...), kgo.MetadataMinAge(50 * time.Millisecond)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// writeInTransactions writes the numbers below n, each in one committed transaction. Every third transaction is aborted once before.
func writeInTransactions(ctx context.Context, t *testing.T, brokers []string, topic string, n int) {
	const each = 100
	var c *kgo.Client
	for from, tries := 0, 0; from < n && ctx.Err() == nil; tries++ {
		if c == nil {
			c = newClient(t, brokers, kgo.TransactionalID("writer-"+topic), kgo.DefaultProduceTopic(topic), kgo.TransactionTimeout(20*time.Second))
		}
		if err := c.BeginTransaction(); err != nil {
			c.Close()
			c = nil
			continue
		}
		var records []*kgo.Record
		for i := from; i < from+each; i++ {
			records = append(records, &kgo.Record{Value: []byte(strconv.Itoa(i))})
		}
		failed := c.ProduceSync(ctx, records...).FirstErr()
		commit := kgo.TransactionEndTry(failed == nil && (from/each%3 != 0 || tries%2 == 1))
		if err := c.EndTransaction(ctx, commit); err != nil {
			// The outcome is not known here: a reader of the topic would know. The next producer of the id begins after it.
			if committedUpTo(ctx, t, brokers, topic) > from {
				from += each
			}
			c.Close()
			c = nil
		} else if commit {
			from += each
		}
	}
	if c != nil {
		c.Close()
	}
}

// committedUpTo returns the number after the greatest one that has been committed.
func committedUpTo(ctx context.Context, t *testing.T, brokers []string, topic string) (next int) {
	fence := newClient(t, brokers, kgo.TransactionalID("writer-"+topic))
	defer fence.Close()
	for ctx.Err() == nil {
		if _, _, err := fence.ProducerID(ctx); err == nil {
			break
		}
	}
	c := newClient(t, brokers, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(200*time.Millisecond))
	defer c.Close()
	for quiet := 0; quiet < 3 && ctx.Err() == nil; quiet++ {
		poll, cancel := context.WithTimeout(ctx, time.Second)
		c.PollFetches(poll).EachRecord(func(r *kgo.Record) {
			quiet = 0
			if i, err := strconv.Atoi(string(r.Value)); err == nil {
				next = max(next, i+1)
			}
		})
		cancel()
	}
	return next
}

// processExactlyOnce copies records from one topic to another until ctx ends. After an error that the session cannot live with it starts again.
func processExactlyOnce(ctx context.Context, t *testing.T, brokers []string, id, in, out string) {
	for ctx.Err() == nil {
		s, err := kgo.NewGroupTransactSession(
			kgo.SeedBrokers(brokers...), kgo.TransactionalID(id), kgo.TransactionTimeout(20*time.Second), kgo.DefaultProduceTopic(out),
			kgo.ConsumerGroup("group-"+out), kgo.ConsumeTopics(in), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(200*time.Millisecond), kgo.FetchMaxWait(200*time.Millisecond), kgo.MetadataMinAge(50*time.Millisecond),
		)
		if err != nil {
			t.Error(err)
			return
		}
		for ctx.Err() == nil && copyInTransaction(ctx, s) == nil {
		}
		s.Close()
	}
}

func copyInTransaction(ctx context.Context, s *kgo.GroupTransactSession) error {
	fetches := s.PollFetches(ctx)
	if fetches.NumRecords() == 0 {
		return nil
	}
	if err := s.Begin(); err != nil {
		return err
	}
	first := kgo.AbortingFirstErrPromise(s.Client())
	fetches.EachRecord(func(r *kgo.Record) { s.Produce(ctx, &kgo.Record{Value: r.Value}, first.Promise()) })
	_, err := s.End(ctx, first.Err() == nil)
	return err
}
