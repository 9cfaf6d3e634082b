package compat

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// Each library writes to the topic of its name, and waits for every record.
func TestProducersCommandKnowsTheGoLibraries(t *testing.T) {
	broker := Broker(t)
	Run(t, time.Minute, nil, "", binary(t), "topic", "create", "sarama", "kafka-go", "franz-go", "-b", broker)
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	viaSarama := must.Get(sarama.NewSyncProducer([]string{broker}, config))
	viaKafkaGo := &kafkago.Writer{Addr: kafkago.TCP(broker), Topic: "kafka-go", BatchSize: 1, RequiredAcks: kafkago.RequireAll}
	viaFranz := franz(t, broker, kgo.ClientID("shop\x1b[31m"), kgo.ProducerLinger(0))
	var sending sync.WaitGroup
	t.Cleanup(func() {
		sending.Wait()
		_, _ = viaSarama.Close(), viaKafkaGo.Close() // the report has been checked
	})
	for _, send := range []func(){ // a producer that fails is missing in the report
		func() {
			_, _, _ = viaSarama.SendMessage(&sarama.ProducerMessage{Topic: "sarama", Value: sarama.StringEncoder("v")})
		},
		func() { _ = viaKafkaGo.WriteMessages(t.Context(), kafkago.Message{Value: []byte("v")}) },
		func() { viaFranz.ProduceSync(t.Context(), &kgo.Record{Topic: "franz-go", Value: []byte("v")}) },
	} {
		sending.Go(func() {
			for t.Context().Err() == nil {
				send()
			}
		})
	}

	calls := map[string]string{"sarama": "AsyncProducer", "kafka-go": "WriteMessages", "franz-go": "ProduceSync"}
	eventually.NoError(t, "advice for each library", func() error {
		var r struct {
			Producers []struct {
				Library, Topic string
				Advice         advice
			}
		}
		must.OK(t, json.Unmarshal([]byte(Run(t, time.Minute, nil, "", binary(t), "producers", "-d", "0.3", "--json", "-b", broker)), &r))
		for _, p := range r.Producers {
			if p.Library != p.Topic || len(p.Advice.Ways) != 2 || !strings.Contains(p.Advice.Ways[0].Change, calls[p.Topic]) {
				return fmt.Errorf("%+v", p)
			}
		}
		if len(r.Producers) != len(calls) {
			return fmt.Errorf("%d producers", len(r.Producers))
		}
		return nil
	})
	eventually.NoError(t, "the table of one topic", func() error {
		text := Run(t, time.Minute, nil, "", binary(t), "producers", "franz-go", "-d", "0.2", "-b", broker)
		if !strings.Contains(text, `shop\x1b[31m`) || !strings.Contains(text, "Change: call Produce") || strings.Contains(text, "sarama") {
			return fmt.Errorf("%s", text)
		}
		return nil
	})
}
