package main

import "github.com/IBM/sarama"

// saramaProducer waits on an AsyncProducer, as the library's SyncProducer does.
type saramaProducer struct {
	sarama.AsyncProducer
	topic string
}

func newSarama(l *load) producer {
	c := sarama.NewConfig()
	c.Producer.Return.Successes = true
	if l.isTransactional() {
		c.Producer.Transaction.ID, c.Producer.Idempotent, c.Producer.RequiredAcks, c.Net.MaxOpenRequests = l.topic, true, sarama.WaitForAll, 1
	}
	l.configure(map[string]func(int){
		"Producer.Flush.Frequency = N*time.Millisecond": func(n int) { c.Producer.Flush.Frequency = millis(n) },
		"Producer.Flush.Frequency = N":                  func(n int) { c.Producer.Flush.Frequency = millis(n) },
		"Producer.Flush.Bytes = N":                      func(n int) { c.Producer.Flush.Bytes = n },
		"Producer.Flush.Messages = N":                   func(n int) { c.Producer.Flush.Messages = n },
		"Producer.Compression = sarama.CompressionLZ4":  func(int) { c.Producer.Compression = sarama.CompressionLZ4 },
		"Producer.Idempotent = true":                    func(int) { c.Producer.Idempotent = true },
		"Producer.RequiredAcks = sarama.WaitForAll":     func(int) { c.Producer.RequiredAcks = sarama.WaitForAll },
		"Net.MaxOpenRequests = N":                       func(n int) { c.Net.MaxOpenRequests = n },
	})
	p, err := sarama.NewAsyncProducer([]string{l.broker}, c)
	check(err)
	go func() {
		for m := range p.Successes() {
			m.Metadata.(func())()
		}
	}()
	go func() {
		for e := range p.Errors() {
			check(e)
		}
	}()
	return saramaProducer{p, l.topic}
}

func (p saramaProducer) send(key []byte, done func()) {
	m := &sarama.ProducerMessage{Topic: p.topic, Value: sarama.ByteEncoder(value), Metadata: done}
	if key != nil {
		m.Key = sarama.ByteEncoder(key)
	}
	p.Input() <- m
}

func (p saramaProducer) sendAndWait(key []byte) {
	done := make(chan struct{})
	p.send(key, func() { close(done) })
	<-done
}

func (p saramaProducer) close()  { check(p.Close()) }
func (p saramaProducer) begin()  { check(p.BeginTxn()) }
func (p saramaProducer) commit() { check(p.CommitTxn()) }
