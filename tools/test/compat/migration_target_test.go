package compat

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/broker/protocol/mirrorapi"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// smallNode are the flags of a broker that starts fast.
var smallNode = append([]string{"--wal-bytes", "128MiB"}, fastGroups...)

// target is Millrace with a mirror named old.
type target struct {
	t     *testing.T
	nodes []*server
	addr  string
}

func newTarget(t *testing.T, nodes ...*server) *target {
	if len(nodes) == 0 {
		nodes = newCluster(t, smallNode...)
	}
	var all []string
	for _, n := range nodes {
		all = append(all, n.addr)
	}
	return &target{t, nodes, strings.Join(all, ",")}
}

// try runs millrace mirror COMMAND old on a node.
func (m *target) try(node int, command string, flags ...string) (string, error) {
	return tryMillrace(m.t, slices.Concat([]string{"mirror", command, "old", "--data-dir", filepath.Join(m.nodes[node].dir, "data")}, flags)...)
}

// run repeats a command on the first node until it succeeds.
func (m *target) run(command string, flags ...string) (out string) {
	m.t.Helper()
	eventually.Within(m.t, patience, "mirror "+command, func(context.Context) (err error) {
		out, err = m.try(0, command, flags...)
		return err
	})
	m.t.Logf("mirror %s %s\n%s", command, strings.Join(flags, " "), out)
	return out
}

func (m *target) states() (map[string]string, error) {
	out, err := m.try(0, "status", "--json")
	var all []mirrorapi.Status
	if err == nil {
		err = json.Unmarshal([]byte(out), &all)
	}
	states := map[string]string{}
	for _, s := range all {
		for _, topic := range s.Topics {
			states[topic.Name] = topic.State
		}
	}
	return states, err
}

// awaitStatus waits until the status has a text.
func (m *target) awaitStatus(text string) {
	m.t.Helper()
	eventually.Within(m.t, patience, text, func(context.Context) error {
		out, err := m.try(0, "status")
		if err = orElse(err, strings.Contains(out, text), "%s", out); err == nil {
			m.t.Log("\n" + out)
		}
		return err
	})
}

// awaitCopy waits until the topics end at the same offsets as at the source.
func (m *target) awaitCopy(source string, topics ...string) {
	m.t.Helper()
	here, there := clientOf(m.t, m.addr), clientOf(m.t, source)
	eventually.Within(m.t, patience, fmt.Sprint("the copy of ", topics), func(ctx context.Context) error {
		want, err := ends(ctx, there, topics...)
		if err != nil {
			return err
		}
		got, err := ends(ctx, here, topics...)
		if err = orElse(err, maps.Equal(got, want), "the ends are %v, and at the source %v", got, want); err != nil {
			status, _ := m.try(0, "status")
			return fmt.Errorf("%w\n%s", err, status)
		}
		return nil
	})
}

func clientOf(t *testing.T, brokers string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(strings.Split(brokers, ",")...), kgo.MetadataMinAge(200 * time.Millisecond)}, opts...)...)
	must.OK(t, err)
	t.Cleanup(client.Close)
	return client
}

type place struct {
	topic     string
	partition int32
}

func ends(ctx context.Context, client *kgo.Client, topics ...string) (map[place]int64, error) {
	listed, err := kadm.NewClient(client).ListEndOffsets(ctx, topics...)
	if err != nil {
		return nil, err
	}
	all := map[place]int64{}
	listed.Each(func(o kadm.ListedOffset) { all[place{o.Topic, o.Partition}] = o.Offset })
	return all, listed.Error()
}

// records returns the records of a topic without open transactions, in the order of partitions and offsets.
func records(t *testing.T, brokers, topic string, level kgo.IsolationLevel) (all []*kgo.Record) {
	t.Helper()
	client := clientOf(t, brokers, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())
	defer client.Close()
	var left map[place]int64
	eventually.Within(t, patience, "the ends of "+topic, func(ctx context.Context) (err error) {
		left, err = ends(ctx, client, topic)
		return err
	})
	maps.DeleteFunc(left, func(_ place, end int64) bool { return end == 0 })
	for ctx := within(t, patience); len(left) > 0; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%s at %s, before the ends %v: %v", topic, brokers, left, err)
		}
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				all = append(all, r)
			}
			if p := (place{topic, r.Partition}); r.Offset+1 >= left[p] {
				delete(left, p)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	return all
}

func describe(r *kgo.Record) string {
	return fmt.Sprintf("%d:%d at %d: %q=%.40q (%d bytes)", r.Partition, r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, len(r.Value))
}

// sameRecords compares a topic on both sides, under both isolation levels.
func sameRecords(t *testing.T, source, here, topic string) {
	t.Helper()
	for _, level := range []kgo.IsolationLevel{kgo.ReadUncommitted(), kgo.ReadCommitted()} {
		want, got := records(t, source, topic, level), records(t, here, topic, level)
		if len(got) != len(want) || len(want) == 0 {
			t.Fatalf("%s has %d records, and at the source %d", topic, len(got), len(want))
		}
		for i := range want {
			if describe(got[i]) != describe(want[i]) || !bytes.Equal(got[i].Value, want[i].Value) {
				t.Fatalf("%s has %s instead of %s", topic, describe(got[i]), describe(want[i]))
			}
		}
	}
}

// batches returns the bytes of a partition, without the leader epochs.
func batches(t *testing.T, brokers, topic string, partition int32) (all []byte) {
	t.Helper()
	client, next := clientOf(t, brokers), int64(0)
	defer client.Close()
	eventually.Within(t, patience, "the batches of "+topic, func(ctx context.Context) error {
		m, err := kadm.NewClient(client).Metadata(ctx, topic)
		for d := m.Topics[topic]; err == nil; {
			req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, next, 16<<20
			req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: d.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			resp, err := req.RequestWith(ctx, client.Broker(int(d.Partitions[partition].Leader)))
			if err != nil {
				return err
			}
			got := resp.Topics[0].Partitions[0]
			if got.ErrorCode != 0 || next == got.HighWatermark {
				return kerr.ErrorForCode(got.ErrorCode)
			}
			for rest, b := got.RecordBatches, new(kmsg.RecordBatch); b.ReadFrom(rest) == nil; rest = rest[12+b.Length:] {
				b.PartitionLeaderEpoch = 0
				all, next = b.AppendTo(all), b.FirstOffset+int64(b.LastOffsetDelta)+1
			}
		}
		return err
	})
	return all
}

// load writes numbered records with an idempotent producer, and notes where each was acknowledged.
type load struct {
	t      *testing.T
	topic  string
	client *kgo.Client
	stop   func()

	mu    sync.Mutex
	sent  int
	acked map[string]string // by value
}

func startLoad(t *testing.T, brokers, topic, name string, opts ...kgo.Opt) *load {
	return startPaddedLoad(t, brokers, topic, name, 200, opts...)
}

// startPaddedLoad is startLoad with so many bytes behind the number of each record.
func startPaddedLoad(t *testing.T, brokers, topic, name string, padding int, opts ...kgo.Opt) *load {
	l := &load{t: t, topic: topic, acked: map[string]string{}}
	l.client = clientOf(t, brokers, append(opts, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.UnknownTopicRetries(-1))...)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	l.stop = func() { cancel(); running.Wait() }
	t.Cleanup(l.stop)
	running.Go(func() {
		for ; ctx.Err() == nil; pause(ctx, 20*time.Millisecond) {
			l.mu.Lock()
			l.sent++
			value := fmt.Sprintf("%s %d %s", name, l.sent, strings.Repeat("x", padding))
			l.mu.Unlock()
			l.client.Produce(t.Context(), kgo.StringRecord(value), func(r *kgo.Record, err error) {
				l.mu.Lock()
				defer l.mu.Unlock()
				if l.acked[value] = describe(r); err != nil {
					l.acked[value] = err.Error()
				}
			})
		}
	})
	return l
}

// progress waits until more records are acknowledged than were sent so far.
func (l *load) progress() {
	l.t.Helper()
	count := func() (sent, acked int) {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.sent, len(l.acked)
	}
	sent, _ := count()
	eventually.Within(l.t, patience, "acknowledgements in "+l.topic, func(context.Context) error {
		_, acked := count()
		return orElse(nil, acked > sent+20, "%d of %d", acked, sent)
	})
}

func (l *load) finish() {
	l.t.Helper()
	l.progress()
	l.stop()
	must.OK(l.t, l.client.Flush(within(l.t, patience)))
}

// verify requires that the topic of finished loads has each of their records once, where it was acknowledged, and no other.
func verify(t *testing.T, brokers string, loads ...*load) {
	t.Helper()
	want := map[string]string{}
	for _, l := range loads {
		maps.Copy(want, l.acked)
	}
	all := records(t, brokers, loads[0].topic, kgo.ReadCommitted())
	for _, r := range all {
		if acked := want[string(r.Value)]; acked != describe(r) {
			t.Fatalf("%s has %s, which was acknowledged as %q", r.Topic, describe(r), acked)
		}
		delete(want, string(r.Value))
	}
	for _, acked := range want {
		t.Fatalf("%s lacks %d records, such as: %s", loads[0].topic, len(want), acked)
	}
	t.Logf("%s has all %d records", loads[0].topic, len(all))
}
