package main

import (
	"context"

	"github.com/segmentio/kafka-go"
)

type kafkaGoProducer struct{ *kafka.Writer }

func newKafkaGo(l *load) producer {
	w := &kafka.Writer{Addr: kafka.TCP(l.broker), Topic: l.topic, Async: l.style == "async"}
	if l.keys > 0 {
		w.Balancer = &kafka.Hash{}
	}
	if w.Async {
		w.Completion = func(messages []kafka.Message, err error) {
			check(err)
			for i := range messages {
				messages[i].WriterData.(func())()
			}
		}
	}
	l.configure(map[string]func(int){
		"BatchSize: N":                     func(n int) { w.BatchSize = n },
		"BatchTimeout: N*time.Millisecond": func(n int) { w.BatchTimeout = millis(n) },
		"Compression: kafka.Lz4":           func(int) { w.Compression = kafka.Lz4 },
		"RequiredAcks: kafka.RequireAll (the Writer cannot be idempotent)": func(int) { w.RequiredAcks = kafka.RequireAll },
	})
	return kafkaGoProducer{w}
}

func (p kafkaGoProducer) send(key []byte, done func()) {
	check(p.WriteMessages(context.Background(), kafka.Message{Key: key, Value: value, WriterData: done}))
	if !p.Async {
		done()
	}
}

func (p kafkaGoProducer) sendAndWait(key []byte) { p.send(key, func() {}) }
func (p kafkaGoProducer) close()                 { check(p.Close()) }
