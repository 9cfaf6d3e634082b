package compat

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// lineClient has the command lines of a producer that sends its input, and of a group's consumer that prints the values.
type lineClient struct {
	name              string
	producer, consume func(brokers string) []string
}

func lineClients(t *testing.T, java []string, topic string) []lineClient {
	need(t, "kcat")
	console := func(class string, args ...string) func(string) []string {
		return func(brokers string) []string {
			return slices.Concat([]string{"java"}, java, []string{"org.apache.kafka.tools." + class, "--bootstrap-server", brokers, "--topic", topic}, args)
		}
	}
	with := func(program string, args ...string) func(string) []string {
		return func(brokers string) []string {
			return slices.Concat([]string{program, args[0], "-b", brokers}, args[1:])
		}
	}
	return []lineClient{
		{"java", console("ConsoleProducer", "--timeout", "10", "--message-send-max-retries", "1000000"), console("consumer.ConsoleConsumer", "--group", "java", "--from-beginning", "--command-property", "group.protocol=consumer")},
		{"librdkafka", with("kcat", "-P", "-X", "enable.idempotence=true", "-t", topic), with("kcat", "-u", "-X", "auto.offset.reset=earliest", "-G", "librdkafka", topic)},
		{"franz-go", with(binary(t), "produce", topic, "--timeout", "2m"), with(binary(t), "consume", topic, "--group", "franz-go", "--from-beginning")},
	}
}

// moveClients restarts the producers and consumers of three libraries one by one, and switches while all of them run.
func moveClients(t *testing.T, k *kafkaCluster) {
	const topic = "clients"
	k.create(t, topic, 3)
	clients := lineClients(t, k.java, topic)
	start := func(command []string) *program { return startProgram(t, command[0], command[1:]...) }
	producers, consumers := make([]*program, len(clients)), make([][]*program, len(clients))
	for i, c := range clients {
		producers[i], consumers[i] = start(c.producer(k.addr)), []*program{start(c.consume(k.addr))}
	}
	var sent []string
	send := func() {
		for i, p := range producers {
			for range 100 { // kcat reads its input in blocks
				sent = append(sent, fmt.Sprintf("%s-%06d-%s", clients[i].name, len(sent), strings.Repeat("x", 30)))
				_, err := fmt.Fprintln(p.stdin, sent[len(sent)-1])
				must.OK(t, err)
			}
		}
	}
	printed := func(i int) (values []string) {
		for _, p := range consumers[i] {
			values = append(values, strings.Fields(p.out.String())...)
		}
		return values
	}
	// flow goes on sending until each group has read all that was sent before.
	flow := func(what string) {
		t.Helper()
		send()
		before := slices.Clone(sent)
		eventually.Within(t, patience, what, func(context.Context) error {
			send()
			for i, c := range clients {
				producers[i].mustRun(t)
				values := slices.Sorted(slices.Values(printed(i)))
				for _, value := range before {
					if _, found := slices.BinarySearch(values, value); !found {
						return fmt.Errorf("the group %s lacks %s", c.name, value)
					}
				}
			}
			return nil
		})
	}
	flow("the clients at the source")
	m := newTarget(t)
	m.start(k, topic, "--forward")
	for i, c := range clients {
		consumers[i] = append(consumers[i], start(c.consume(m.addr))) // while the old member still runs
		producers[i].finish(t)
		producers[i] = start(c.producer(m.addr))
		flow("the moved producer of " + c.name)
		consumers[i][0].end(syscall.SIGTERM)
		flow("the moved consumer of " + c.name)
	}
	eventually.Within(t, patience, "the switch", func(context.Context) error {
		send()
		out, err := m.try(0, "promote")
		t.Log(out, err)
		return err
	})
	flow("the clients after the switch")
	for _, p := range producers {
		p.finish(t)
	}
	slices.Sort(sent)
	eventually.Within(t, patience, "each record once", func(context.Context) error {
		for i, c := range clients {
			if values := slices.Sorted(slices.Values(printed(i))); !slices.Equal(values, sent) {
				return fmt.Errorf("the group %s has read %d records of %d", c.name, len(values), len(sent))
			}
		}
		return nil
	})
	t.Logf("each group has read %d records once", len(sent))
}

func moveStreams(t *testing.T, k *kafkaCluster) {
	state := t.TempDir()
	moveCounter(t, k, "streams", func(brokers string) []string {
		return slices.Concat(k.java, []string{"java/StreamsCounter.java", brokers, state})
	})
}

func moveFlink(t *testing.T, k *kafkaCluster) {
	program, state := javaProgram(t, "FlinkCounter", flinkArtifacts...), t.TempDir()
	moveCounter(t, k, "flink", func(brokers string) []string {
		_, rest, _ := strings.Cut(freeAddress(t), ":")
		_, blob, _ := strings.Cut(freeAddress(t), ":")
		return slices.Concat(program, []string{brokers, state, rest, blob})
	})
}

// moveConnect moves a worker whose source connector copies a file exactly once. The connector and its position come along in the
// worker's own topics.
func moveConnect(t *testing.T, k *kafkaCluster) {
	k.create(t, "lines", 1)
	dir := t.TempDir()
	input, settings := filepath.Join(dir, "input"), filepath.Join(dir, "worker.properties")
	var want string
	grow := func() {
		for range 20 {
			want += fmt.Sprintln("line", len(want))
		}
		writeFile(t, input, want)
	}
	work := func(brokers string, configure func(ctx context.Context, api string) error) {
		api := freeAddress(t)
		writeFile(t, settings, fmt.Sprintf(connectSettings, brokers, api)+
			"config.storage.replication.factor = 1\noffset.storage.replication.factor = 1\nstatus.storage.replication.factor = 1\nstatus.storage.partitions = 1\n")
		worker := startProgram(t, "java", slices.Concat(k.java, []string{"org.apache.kafka.connect.cli.ConnectDistributed", settings})...)
		eventually.Within(t, patience, "the connector", func(ctx context.Context) error { worker.mustRun(t); return configure(ctx, api) })
		reader, got := clientOf(t, brokers, kgo.ConsumeTopics("lines"), kgo.FetchIsolationLevel(kgo.ReadCommitted())), ""
		eventually.Within(t, patience, "the lines", func(ctx context.Context) error {
			worker.mustRun(t)
			reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got += string(r.Value) + "\n" })
			return orElse(nil, len(got) >= len(want), "%q", got)
		})
		if worker.end(syscall.SIGTERM); got != want {
			t.Fatalf("%s has %q", brokers, got)
		}
	}
	grow()
	work(k.addr, func(ctx context.Context, api string) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+api+"/connectors/lines/config", strings.NewReader(fmt.Sprintf(fileSource, input)))
		must.OK(t, err)
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		return orElse(response.Body.Close(), response.StatusCode < http.StatusMultipleChoices, "%s", response.Status)
	})
	grow() // only the moved worker reads these lines
	m := newTarget(t, newServer(t, smallNode...))
	millrace(t, "config", "set", "broker", "millrace.transaction.version=1", "-b", m.addr) // see TestConnectAndMirrorMakerCopyThroughKills
	m.start(k, "lines,connect-*")
	m.run("promote")
	work(m.addr, func(context.Context, string) error { return nil })
}

// moveCounter moves an application that writes the number of its input records so far, exactly once. It stops when its input is closed.
func moveCounter(t *testing.T, k *kafkaCluster, name string, arguments func(brokers string) []string) {
	in, out := name+"-in", name+"-out"
	k.create(t, in, 2)
	k.create(t, out, 1)
	const step = 20
	var want []string
	feed := func(brokers string) {
		client := clientOf(t, brokers, kgo.DefaultProduceTopic(in), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		for range step {
			want = append(want, fmt.Sprint(len(want)+1))
			must.OK(t, client.ProduceSync(within(t, patience), kgo.StringRecord("x")).FirstErr())
		}
	}
	count := func(brokers string) {
		app := startProgram(t, "java", arguments(brokers)...)
		feed(brokers)
		reader, got := clientOf(t, brokers, kgo.ConsumeTopics(out), kgo.FetchIsolationLevel(kgo.ReadCommitted())), []string{}
		eventually.Within(t, patience, "the counts", func(ctx context.Context) error {
			app.mustRun(t)
			reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
			return orElse(nil, len(got) >= len(want), "%v", got)
		})
		app.finish(t)
		if all := records(t, brokers, out, kgo.ReadCommitted()); !slices.Equal(got, want) || len(all) != len(want) {
			t.Fatalf("the counts are %v, and %d in the end", got, len(all))
		}
	}
	count(k.addr)
	feed(k.addr) // only the moved application reads these
	m := newTarget(t)
	m.start(k, name+"-*", "--dry-run")
	m.start(k, name+"-*")
	m.awaitCopy(k.addr, in, out)
	m.run("promote")
	count(m.addr)
}
