package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var flinkArtifacts = []string{"org.apache.flink:flink-clients:2.2.1", "org.apache.flink:flink-connector-base:2.2.1", "org.apache.flink:flink-connector-kafka:5.0.0-2.2"}

// Kafka Streams with both of its group protocols, a read-process-write loop in a group of KIP-848, a share consumer, and
// Kafka's own copier, which aborts some transactions on purpose.
func TestJavaProgramsCopyThroughKills(t *testing.T) {
	args := java(t)
	r := newKillRun(t)
	for _, topic := range []string{"streams-classic", "streams-streams", "transactions", "copier"} {
		r.expect(topic, exactlyOnce)
	}
	r.expectFromQueue("queue")
	r.start("Copiers.java", "java", slices.Concat(args, []string{"java/Copiers.java", r.seeds, t.TempDir()})...)
	r.start("TransactionalMessageCopier", "java", slices.Concat(args, []string{
		"org.apache.kafka.tools.TransactionalMessageCopier", "--broker-list", r.seeds, "--input-topic", inputTopic, "--input-partition", "0", "--group-mode",
		"--use-group-metadata", "--output-topic", "copier", "--consumer-group", "copier", "--transactional-id", "copier", "--transaction-size", "500", "--enable-random-aborts",
	})...)
	r.killEachNode()
}

// connectSettings are those of a worker whose sources write exactly once. The arguments are the brokers and the address
// of the worker's REST API.
const connectSettings = `bootstrap.servers = %s
listeners = http://%s
group.id = connect
exactly.once.source.support = enabled
key.converter = org.apache.kafka.connect.storage.StringConverter
value.converter = org.apache.kafka.connect.storage.StringConverter
config.storage.topic = connect-configs
offset.storage.topic = connect-offsets
status.storage.topic = connect-status
offset.storage.partitions = 3
plugin.discovery = service_load
`

// fileSource is a connector that copies the lines of a file.
const fileSource = `{"connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "file": %q, "topic": "lines", "exactly.once.support": "required"}`

// exactMirrorSettings are those of MirrorMaker 2 that copies within one cluster. The arguments are those of connectSettings.
const exactMirrorSettings = `clusters = old, new
old.bootstrap.servers = %[1]s
new.bootstrap.servers = %[1]s
listeners = http://%[2]s
dedicated.mode.enable.internal.rest = true
new.exactly.once.source.support = enabled
old->new.enabled = true
old->new.topics = ` + inputTopic + `
old.consumer.isolation.level = read_committed
emit.heartbeats.enabled = false
emit.checkpoints.enabled = false
offset.storage.partitions = 3
plugin.discovery = service_load
`

// Connect commits without flushing first. With the newer protocol of transactions the producer of Kafka 4.3.1 then can
// send EndTxn before the records, which ends the task with any broker (docs/transactions.md). The test uses the older one.
func TestConnectAndMirrorMakerCopyThroughKills(t *testing.T) {
	args := java(t)
	r := newKillRun(t)
	millrace(t, "config", "set", "broker", "millrace.transaction.version=1", "-b", r.seeds)
	start := func(class, settings string) (api string) {
		file, api := filepath.Join(t.TempDir(), "worker.properties"), freeAddress(t)
		if err := os.WriteFile(file, fmt.Appendf(nil, settings, r.seeds, api), 0o644); err != nil {
			t.Fatal(err)
		}
		r.start(class, "java", slices.Concat(args, []string{class, file})...)
		return api
	}
	r.expect("lines", exactlyOnce)
	r.expect("old."+inputTopic, exactlyOnce)
	start("org.apache.kafka.connect.mirror.MirrorMaker", exactMirrorSettings)
	api := start("org.apache.kafka.connect.cli.ConnectDistributed", connectSettings)
	r.putConnector("http://"+api+"/connectors/lines/config", fmt.Sprintf(fileSource, r.inputFile))
	r.killEachNode()
}

// putConnector creates a connector as soon as the worker takes it.
func (r *killRun) putConnector(url, settings string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.ctx, progressTimeout)
	defer cancel()
	for {
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader(settings))
		if err != nil {
			r.t.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		answer, err := http.DefaultClient.Do(request)
		if err == nil {
			_ = answer.Body.Close() // the status says enough
			if answer.StatusCode < http.StatusMultipleChoices {
				return
			}
			err = errors.New(answer.Status)
		}
		select {
		case <-ctx.Done():
			r.fatalf("no connector: %v: %v", context.Cause(ctx), err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// Flink commits a transaction long after its last record, and after a failure from another producer than the one that
// began it. The job also fails by itself every few checkpoints.
func TestFlinkCopiesThroughKills(t *testing.T) {
	args := javaProgram(t, "FlinkCopier", flinkArtifacts...)
	r := newKillRun(t)
	r.expect("incrementing", exactlyOnce)
	r.expect("pooling", exactlyOnce)
	_, rest, _ := net.SplitHostPort(freeAddress(t))
	_, blobs, _ := net.SplitHostPort(freeAddress(t))
	r.start("Flink", "java", append(args, r.seeds, rest, blobs)...)
	r.killEachNode()
	r.awaitAborted("incrementing")
	r.awaitAborted("pooling")
}

func TestSpringCopiesThroughKills(t *testing.T) {
	args := javaProgram(t, "SpringCopier", "org.springframework.kafka:spring-kafka:4.2.0")
	r := newKillRun(t)
	r.expect("spring", exactlyOnce)
	r.start("Spring", "java", append(args, r.seeds)...)
	r.killEachNode()
	r.awaitAborted("spring")
}

// librdkafka has the older protocol of transactions. It reads in groups of both protocols, and in a share group.
func TestConfluentKafkaPythonCopiesThroughKills(t *testing.T) {
	interpreter := python(t, pythonPackages...)
	r := newKillRun(t)
	r.expect("classic", exactlyOnce)
	r.expect("consumer", exactlyOnce)
	r.expectFromQueue("queue")
	for topic := range r.outputs {
		r.start(topic, interpreter, "python/copier.py", r.seeds, topic)
	}
	r.killEachNode()
}

func TestFranzGoCopiesThroughKills(t *testing.T) {
	r := newKillRun(t)
	r.expect("transactions", exactlyOnce)
	r.run("transactions", func(ctx context.Context) error {
		// franz-go gives up a request when the coordinator refuses connections. An application then starts a new session.
		err := copyInTransactions(ctx, strings.Split(r.seeds, ","))
		if _, network := errors.AsType[net.Error](err); network || errors.Is(err, io.EOF) {
			t.Logf("a new session after: %v", err)
			return nil
		}
		return err
	})

	r.expectFromQueue("queue")
	member := r.client(kgo.ConsumeTopics(inputTopic), kgo.ShareGroup("queue"), kgo.DefaultProduceTopic("queue"))
	r.run("queue", func(ctx context.Context) error { // each poll accepts the records of the one before
		return member.ProduceSync(ctx, copiesOf(member.PollFetches(ctx).Records())...).FirstErr()
	})
	r.killEachNode()
}

// copyInTransactions copies the input in one session, until that fails.
func copyInTransactions(ctx context.Context, seeds []string) error {
	const name = "transactions"
	session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(50*time.Millisecond),
		kgo.ConsumeTopics(inputTopic), kgo.ConsumerGroup(name), kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()),
		kgo.TransactionalID(name), kgo.DefaultProduceTopic(name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer session.Close()
	for ctx.Err() == nil {
		records := session.PollFetches(ctx).Records()
		if err := session.Begin(); err != nil {
			return err
		}
		if _, err := session.End(ctx, session.ProduceSync(ctx, copiesOf(records)...).FirstErr() == nil); err != nil {
			return err
		}
	}
	return nil
}

func copiesOf(records []*kgo.Record) []*kgo.Record {
	copies := make([]*kgo.Record, len(records))
	for i, r := range records {
		copies[i] = kgo.SliceRecord(r.Value)
	}
	return copies
}
