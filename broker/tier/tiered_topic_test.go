package tier_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/replica"
	"millrace/broker/tier/store"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Helpers for tests of tiered topics with real clients and a directory as the store.

// directoryStore is a store in a directory, whose reads a test can switch off.
type directoryStore struct {
	store.Store
	dir        string
	unreadable atomic.Bool
	refused    atomic.Int64 // reads while it was unreadable
}

func newDirectoryStore(t *testing.T) *directoryStore {
	t.Helper()
	if testing.Short() {
		t.Skip("waits for uploads")
	}
	t.Parallel()
	dir := t.TempDir()
	return &directoryStore{Store: store.Dir(dir), dir: dir}
}

func (s *directoryStore) outage() error {
	if !s.unreadable.Load() {
		return nil
	}
	s.refused.Add(1)
	return errors.New("the store is down")
}

func (s *directoryStore) Get(ctx context.Context, key string, pos int64, p []byte) error {
	if err := s.outage(); err != nil {
		return err
	}
	return s.Store.Get(ctx, key, pos, p)
}

func (s *directoryStore) Tail(ctx context.Context, key string, n int) ([]byte, int64, error) {
	if err := s.outage(); err != nil {
		return nil, 0, err
	}
	return s.Store.Tail(ctx, key, n)
}

// objects returns the paths of the objects of a partition's run, oldest first.
func (s *directoryStore) objects(p *replica.Partition) (paths []string) {
	_ = filepath.WalkDir(s.dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.Contains(path, fmt.Sprintf("%x.", p.TopicID)) && filepath.Base(filepath.Dir(path)) == fmt.Sprint(p.Index) {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

// use returns the options of a broker with this store, which uploads at once.
func (s *directoryStore) use(t *testing.T, settings ...string) func(*broker.Options) {
	return func(o *broker.Options) {
		o.TierStore = store.Watch(s)
		o.Config = testcluster.SmallConfig(t, append([]string{
			"millrace.tier.url", "file://" + s.dir, "millrace.tier.upload.ms", "1", "remote.log.manager.task.interval.ms", "20", "log.retention.check.interval.ms", "50",
			"transaction.state.log.num.partitions", "1",
		}, settings...)...)
	}
}

// startFleet starts a cluster with this store.
func (s *directoryStore) startFleet(t *testing.T, settings ...string) *testcluster.Cluster {
	f := testcluster.New(t, 1, 2, 3)
	f.Start(func(o *broker.Options) { testcluster.Bootstrap(o); s.use(t, settings...)(o) }, 1, 2, 3)
	return f
}

// tieredSettings are those of a topic that keeps nothing locally once it is uploaded.
func tieredSettings(more ...string) []string {
	return append([]string{"remote.storage.enable", "true", "local.retention.bytes", "0"}, more...)
}

// offloaded waits until the replicas of some brokers have dropped the records below end.
func offloaded(t *testing.T, topic string, partition int32, end int64, brokers ...*testcluster.Broker) {
	t.Helper()
	for _, b := range brokers {
		eventually.True(t, fmt.Sprintf("broker %d has %s-%d below %d only in the store", b.NodeID, topic, partition, end), func() bool {
			p := b.Partitions.Get(topic, partition)
			return p != nil && p.Log().LocalStart() >= end
		})
	}
}

// offload produces n numbered records to a topic's only partition, and waits until they are only in the store.
func offload(t *testing.T, c *kgo.Client, topic string, from, n int, brokers ...*testcluster.Broker) {
	t.Helper()
	testcluster.ProduceN(t, c, topic, from, n)
	offloaded(t, topic, 0, int64(from+n), brokers...)
}

// produceAt produces records with these timestamps, each in a batch of its own.
func produceAt(t *testing.T, c *kgo.Client, topic string, millis ...int64) {
	t.Helper()
	for _, at := range millis {
		if err := c.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: topic, Timestamp: time.UnixMilli(at), Value: make([]byte, 1000)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

// offsetAt returns what ListOffsets answers for partition 0.
func offsetAt(t *testing.T, c *kgo.Client, topic string, timestamp int64, timeoutMillis int32) kmsg.ListOffsetsResponseTopicPartition {
	t.Helper()
	req := testcluster.LatestOffsets(0)
	req.Topics[0].Topic, req.Topics[0].Partitions[0].Timestamp, req.TimeoutMillis = topic, timestamp, timeoutMillis
	return testcluster.Ask(t, c, req).Topics[0].Partitions[0]
}

// consumeRange consumes partition 0 from its start, and expects the numbered records [from, to).
func consumeRange(t *testing.T, b *testcluster.Broker, topic string, from, to int, opts ...kgo.Opt) {
	t.Helper()
	c := testcluster.Client(t, b, append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))...)
	defer c.Close()
	for i, r := range testcluster.ConsumeN(t, c, to-from) {
		if r.Offset != int64(from+i) || string(r.Value) != fmt.Sprintf("value %d", from+i) {
			t.Fatalf("record %d has offset %d and value %q", from+i, r.Offset, r.Value)
		}
	}
}
