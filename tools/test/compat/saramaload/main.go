// Command saramaload is an idempotent producer with sarama for tools/test/chaos. It exchanges the messages of rdkafkaload's producer,
// and never gives up a record.
//
//	saramaload -b HOST:PORT
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"io"
	"log"
	"os"
	"strings"
	"sync"

	"github.com/IBM/sarama"
)

// message is one line of input or output.
type message struct {
	ID        uint64 `json:"id"`
	Topic     string `json:"topic,omitempty"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Value     []byte `json:"value,omitempty"`
	Error     string `json:"error,omitempty"`
}

// retries outlasts every fault. Metadata needs as many, because sarama fails a batch if its partition has no leader.
const retries = 2000

func main() {
	brokers := flag.String("b", "127.0.0.1:9092", "brokers, separated by commas")
	flag.Parse()
	log.SetPrefix("saramaload: ")
	sarama.Logger = log.Default()
	if err := produce(strings.Split(*brokers, ",")); err != nil {
		log.Fatal(err)
	}
}

// produce sends the records of stdin, and returns when each has its outcome.
func produce(brokers []string) error {
	c := sarama.NewConfig()
	c.Producer.Idempotent, c.Producer.RequiredAcks, c.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
	c.Producer.Retry.Max, c.Metadata.Retry.Max = retries, retries
	c.Producer.Return.Successes, c.Producer.Partitioner = true, sarama.NewManualPartitioner
	p, err := sarama.NewAsyncProducer(brokers, c)
	if err != nil {
		return err
	}
	var open sync.WaitGroup
	go report(p, &open)
	for in := json.NewDecoder(os.Stdin); ; {
		var m message
		if err := in.Decode(&m); errors.Is(err, io.EOF) {
			open.Wait()
			return nil
		} else if err != nil {
			return err
		}
		open.Add(1)
		p.Input() <- &sarama.ProducerMessage{Topic: m.Topic, Partition: m.Partition, Value: sarama.ByteEncoder(m.Value), Metadata: m.ID}
	}
}

// report prints the outcome of each record until the process ends.
func report(p sarama.AsyncProducer, open *sync.WaitGroup) {
	for out := json.NewEncoder(os.Stdout); ; open.Done() {
		var outcome message
		select {
		case m := <-p.Successes():
			outcome = message{ID: m.Metadata.(uint64), Offset: m.Offset}
		case e := <-p.Errors():
			outcome = message{ID: e.Msg.Metadata.(uint64), Error: e.Error()}
		}
		_ = out.Encode(outcome) // fails only if the parent process has ended, which ends this one
	}
}
