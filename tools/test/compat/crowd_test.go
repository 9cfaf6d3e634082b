package compat

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// crowdProducers return a function that sends one record with a new idempotent producer. The value and the client id are the name of the library.
var crowdProducers = map[string]func(t *testing.T, broker string) (send func(topic string) error){
	"franz-go": func(t *testing.T, broker string) func(string) error {
		return func(topic string) error {
			client := franz(t, broker, kgo.ClientID("franz-go"), kgo.MetadataMinAge(100*time.Millisecond))
			return client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("franz-go")}).FirstErr()
		}
	},
	"sarama": func(_ *testing.T, broker string) func(string) error {
		c := sarama.NewConfig()
		c.Producer.Idempotent, c.Producer.RequiredAcks, c.Net.MaxOpenRequests = true, sarama.WaitForAll, 1
		c.Producer.Return.Successes, c.Producer.Retry.Max = true, 600
		return func(topic string) error {
			p, err := sarama.NewSyncProducer([]string{broker}, c)
			if err != nil {
				return err
			}
			defer p.Close()
			_, _, err = p.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder("sarama")})
			return err
		}
	},
	"librdkafka": func(t *testing.T, broker string) func(string) error {
		return oneRecordProgram(t, python(t, pythonPackages...), "python/one_record.py", broker)
	},
	"java": func(t *testing.T, broker string) func(string) error {
		return oneRecordProgram(t, "java", append(javaProgram(t, "OneRecord", "org.apache.kafka:kafka-clients:"+kafkaVersion), broker)...)
	},
}

// oneRecordProgram runs a program whose last argument is the topic.
func oneRecordProgram(t *testing.T, name string, args ...string) func(string) error {
	return func(topic string) error {
		if out, err := exec.CommandContext(t.Context(), name, append(args, topic)...).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	}
}

// A crowd has filled the memory for producers. A new producer of another topic writes at once, and one of the crowd's topic retries until
// the limit is raised.
func TestProducersBesideACrowd(t *testing.T) {
	const instances, crowd = 16, 40 // of 280 bytes each
	for library, prepare := range crowdProducers {
		t.Run(library, func(t *testing.T) {
			s := newServer(t)
			send := prepare(t, s.addr)
			millrace := func(args ...string) string {
				return Run(t, time.Minute, nil, "", binary(t), append(args, "-b", s.addr)...)
			}
			limit := func(producers int) {
				millrace("config", "set", "broker", fmt.Sprint("millrace.producer.memory.bytes=", 280*producers))
			}
			millrace("topic", "create", "orders", "crowd", "--partitions", "1")
			for topic, n := range map[string]int{"orders": instances, "crowd": crowd} {
				for range n {
					client := must.Get(kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.ProducerLinger(0)))
					must.OK(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("earlier")}).FirstErr())
					client.Close()
				}
			}
			limit(instances + crowd)
			must.OK(t, send("orders"))

			sent := make(chan error, 1)
			go func() { sent <- send("crowd") }()
			eventually.True(t, "the client in the broker log", func() bool {
				return strings.Contains(string(must.Get(os.ReadFile(filepath.Join(s.dir, "broker.log")))), "topic=crowd client="+library)
			})
			limit(10 * crowd)
			must.OK(t, <-sent)
			for _, topic := range []string{"orders", "crowd"} {
				if n := strings.Count(millrace("consume", topic, "--from-beginning", "--until", "end", "-f", "%v\n"), library+"\n"); n != 1 {
					t.Errorf("%s has the record %d times", topic, n)
				}
			}
		})
	}
}
