package tier_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/monitor/health"
	"millrace/broker/tier"
	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func withTier(t *testing.T, dir string, settings ...string) func(*broker.Options) {
	if testing.Short() {
		t.Skip("waits for uploads")
	}
	return testcluster.WithTier(t, dir, settings...)
}

func TestTierRestoreGivesAnEmptyBrokerTheTopics(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	old, stop := testcluster.StartBroker(t, t.TempDir(), withTier(t, dir, "log.retention.ms", "-1"))
	testcluster.ProduceTiered(t, old, 50)
	eventually.True(t, "there is a catalog", func() bool { found, _ := filepath.Glob(dir + "/catalogs/*.gz"); return len(found) > 0 })
	if _, err := old.Tier().Restore(testcluster.Context(t), tier.RestoreRequest{}); err == nil || !strings.Contains(err.Error(), "without topics") {
		t.Errorf("a restore into a cluster in use: %v", err)
	}

	slow := func(o *broker.Options) { o.Hooks.TierTiming.Mark = time.Hour }
	b, _ := testcluster.StartBroker(t, t.TempDir(), withTier(t, dir), slow)
	if _, err := b.Tier().Restore(testcluster.Context(t), tier.RestoreRequest{}); err == nil || !strings.Contains(err.Error(), "another cluster may still use the store") {
		t.Errorf("a restore beside the running cluster: %v", err)
	}
	stop()
	if _, err := b.Tier().Restore(testcluster.Context(t), tier.RestoreRequest{Topics: []string{"other"}, Force: true}); err == nil || !strings.Contains(err.Error(), `no topic "other"`) {
		t.Errorf("a restore of an unknown topic: %v", err)
	}
	done, err := b.Tier().Restore(testcluster.Context(t), tier.RestoreRequest{Force: true})
	if err != nil || len(done.Topics) != 1 || done.Topics[0].Records != 50 {
		t.Fatalf("%+v, %v", done, err)
	}
	if got := b.Meta.Image().TopicConfig("t")["retention.ms"]; got != "-1" {
		t.Errorf("the topic inherited retention.ms=-1, and now has %q", got)
	}
	testcluster.ProduceN(t, testcluster.Client(t, b), "t", 50, 10)
	testcluster.AwaitTier(t, b, "uploads continue", func(s tier.Status) bool { return s.Partitions[0].LocalStart == 60 && s.Stopped == "" })
	for i, r := range testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("t")), 60) {
		if r.Offset != int64(i) || string(r.Value) != fmt.Sprint("value ", i) {
			t.Fatalf("record %d has offset %d and value %q", i, r.Offset, r.Value)
		}
	}
}

func TestTierStopsWithoutItsMountAndNeedsItsStore(t *testing.T) {
	t.Parallel()
	data, dir := t.TempDir(), t.TempDir()
	b, stop := testcluster.StartBroker(t, data, withTier(t, dir))
	testcluster.ProduceTiered(t, b, 5)
	stop()
	if _, err := broker.Start(testcluster.Context(t), broker.Options{DataDir: data, NodeID: 1, Listeners: testcluster.AnyPort, Config: testcluster.Config(t)}); err == nil || !strings.Contains(err.Error(), "--tier") {
		t.Fatalf("a start without the store: %v", err)
	}

	empty := t.TempDir()
	b, _ = testcluster.StartBroker(t, data, withTier(t, empty))
	testcluster.ProduceN(t, testcluster.Client(t, b), "t", 5, 5)
	s := testcluster.AwaitTier(t, b, "uploads are stopped", func(s tier.Status) bool { return strings.Contains(s.Stopped, "mount") && s.Nodes[0].BacklogBytes > 0 })
	if files, _ := os.ReadDir(empty); len(files) > 0 || s.Partitions[0].End != 5 || b.Tier().Claim(testcluster.Context(t), false) == nil {
		t.Errorf("the wrong store is used: %v, %+v", files, s)
	}
	eventually.True(t, "metrics and the cluster's status show the stop", func() bool {
		var metrics strings.Builder
		b.WriteMetrics(&metrics)
		status, err := b.Operator().StatusOrOwn(testcluster.Context(t))
		return err == nil && strings.Contains(metrics.String(), "millrace_tier_stopped 1\n") && strings.Contains(fmt.Sprint(health.Problems(&status, time.Now())), "mount")
	})
}

func TestTierLeavesAStoreWithTheLowerMarksOfAnotherClusterAlone(t *testing.T) {
	t.Parallel()
	data, other := t.TempDir(), t.TempDir()
	b, stop := testcluster.StartBroker(t, data, withTier(t, t.TempDir()))
	testcluster.ProduceTiered(t, b, 5)
	stop()
	if err := store.Dir(other).Put(t.Context(), fmt.Sprintf("marks/%016x-1-%016x", 0, 1), store.Bytes(nil)); err != nil {
		t.Fatal(err)
	}
	b, _ = testcluster.StartBroker(t, data, withTier(t, other))
	testcluster.AwaitTier(t, b, "uploads are stopped", func(s tier.Status) bool { return strings.Contains(s.Stopped, "another store") })
	err := b.Tier().Claim(testcluster.Context(t), false)
	if marks, _ := os.ReadDir(other + "/marks"); err == nil || len(marks) != 1 {
		t.Errorf("the claim: %v; marks %v", err, marks)
	}
}

func TestTierDeletesTheObjectsOfADeletedTopicInACluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	tiered, f := withTier(t, dir), testcluster.New(t, 1, 2, 3)
	f.Start(func(o *broker.Options) { testcluster.Bootstrap(o); tiered(o) }, 1, 2, 3)
	testcluster.ProduceTiered(t, f.Broker(1), 5)
	for id := range int32(3) {
		testcluster.AwaitTier(t, f.Broker(id+1), "each broker asks the leader", func(s tier.Status) bool {
			return len(s.Nodes) == 3 && len(s.Partitions) == 1 && s.Partitions[0].HighWatermark == 5 && s.Partitions[0].StoredBytes > 0
		})
	}
	objects := func() []string { found, _ := filepath.Glob(dir + "/*.*/0/*"); return found }
	if _, err := kadm.NewClient(testcluster.Client(t, f.Broker(1))).DeleteTopic(testcluster.Context(t), "t"); err != nil {
		t.Fatal(err)
	}
	testcluster.AwaitTier(t, f.Broker(1), "the job is complete", func(s tier.Status) bool { return len(s.Partitions) == 0 && s.DeletionJobs == 0 })
	if left := objects(); len(left) > 0 {
		t.Errorf("the store still has %v", left)
	}
}

func TestTierAlarmEndsWhenTheObjectIsBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, _ := testcluster.StartBroker(t, t.TempDir(), withTier(t, dir))
	testcluster.ProduceTiered(t, b, 5)
	objects, _ := filepath.Glob(dir + "/*.*/0/00000000000000000000-*")
	if len(objects) != 1 || os.Rename(objects[0], dir+"/aside") != nil {
		t.Fatalf("objects %v", objects)
	}
	consumer := testcluster.Client(t, b, kgo.ConsumeTopics("t"))
	testcluster.AwaitTier(t, b, "the object is reported", func(s tier.Status) bool { return s.Nodes[0].DamagedObjects == 1 })
	consumer.Close()
	if err := os.Rename(dir+"/aside", objects[0]); err != nil {
		t.Fatal(err)
	}
	testcluster.AwaitTier(t, b, "the alarm has ended", func(s tier.Status) bool { return s.Nodes[0].DamagedObjects == 0 })
}

// forgetful is a store that accepts objects and then does not find them. It sends the time of each upload.
type forgetful struct {
	store.Store
	uploads chan time.Time
}

func (s forgetful) Put(ctx context.Context, key string, body store.Body) error {
	if _, ok := object.ParseKey(key); !ok {
		return s.Store.Put(ctx, key, body)
	}
	select {
	case s.uploads <- time.Now():
	default:
	}
	return nil
}

func TestTierBacksOffWhenUploadsCannotBeReadBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := forgetful{store.Dir(dir), make(chan time.Time, 7)}
	b, _ := testcluster.StartBroker(t, t.TempDir(), withTier(t, dir), func(o *broker.Options) { o.TierStore, o.Hooks.TierTiming.Delete = store.Watch(s), time.Hour })
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, "remote.storage.enable", "true")
	testcluster.ProduceN(t, c, "t", 0, 1)
	eventually.True(t, "seven uploads were tried", func() bool { return len(s.uploads) == cap(s.uploads) })
	first, last := <-s.uploads, time.Time{}
	for range 6 {
		last = <-s.uploads
	}
	if least := 63 * b.Options.Hooks.TierTiming.Commit; last.Sub(first) < least { // a lower bound, which no load can break
		t.Errorf("the tries took %v, less than %v", last.Sub(first), least)
	}
}
