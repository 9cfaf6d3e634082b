package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

type franzProducer struct{ *kgo.Client }

func newFranz(l *load) producer {
	opts := []kgo.Opt{kgo.SeedBrokers(l.broker), kgo.DefaultProduceTopic(l.topic)}
	if l.isTransactional() {
		opts = append(opts, kgo.TransactionalID(l.topic))
	}
	linger := func(n int) { opts = append(opts, kgo.ProducerLinger(millis(n))) }
	l.configure(map[string]func(int){
		"kgo.ProducerLinger(N*time.Millisecond)":       linger,
		"kgo.ProducerLinger(N)":                        linger,
		"and the default of kgo.ProducerBatchMaxBytes": func(int) {},
	})
	c, err := kgo.NewClient(opts...)
	check(err)
	return franzProducer{c}
}

func (p franzProducer) send(key []byte, done func()) {
	p.Produce(context.Background(), &kgo.Record{Key: key, Value: value}, func(_ *kgo.Record, err error) {
		check(err)
		done()
	})
}

func (p franzProducer) sendAndWait(key []byte) {
	check(p.ProduceSync(context.Background(), &kgo.Record{Key: key, Value: value}).FirstErr())
}

func (p franzProducer) close() { p.Close() }
func (p franzProducer) begin() { check(p.BeginTransaction()) }

func (p franzProducer) commit() {
	check(p.Flush(context.Background()))
	check(p.EndTransaction(context.Background(), kgo.TryCommit))
}
