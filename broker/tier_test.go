package broker

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"millrace/broker/health"
	"millrace/broker/tier"
	"millrace/broker/tier/object"
	"millrace/broker/tier/store"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// withTier returns the options of a broker whose store is a directory, and whose protocol runs in seconds.
func withTier(t *testing.T, dir string, settings ...string) func(*Options) {
	if testing.Short() {
		t.Skip("waits for uploads")
	}
	return func(o *Options) {
		o.TierStore = store.Watch(store.Dir(dir))
		o.tierTiming = tier.Timing{Mark: time.Second, Delete: time.Second, Sweep: time.Hour, Commit: 20 * time.Millisecond}
		o.Config = fleetConfig(t, append([]string{"millrace.tier.url", "file://" + dir, "millrace.tier.upload.ms", "1", "log.retention.check.interval.ms", "50"}, settings...)...)
	}
}

// awaitTier waits until the status of tiered storage satisfies ok.
func awaitTier(t *testing.T, b *Broker, what string, ok func(tier.Status) bool) (s tier.Status) {
	t.Helper()
	eventually(t, what, func() bool {
		var err error
		s, err = b.Tier().Status(testContext(t), nil)
		return err == nil && ok(s)
	})
	return s
}

// produceTiered creates the tiered topic t, and waits until its records are only in the store.
func produceTiered(t *testing.T, b *Broker, records int) {
	t.Helper()
	c := client(t, b)
	defer c.Close()
	mustCreate(t, c, "t", 1, "remote.storage.enable", "true", "local.retention.bytes", "0")
	produceN(t, c, "t", 0, records)
	awaitTier(t, b, "the records are only in the store", func(s tier.Status) bool {
		return len(s.Partitions) == 1 && s.Partitions[0].LocalStart == int64(records)
	})
}

func TestTierRestoreGivesAnEmptyBrokerTheTopics(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	old, stop := startBroker(t, t.TempDir(), withTier(t, dir, "log.retention.ms", "-1"))
	produceTiered(t, old, 50)
	eventually(t, "there is a catalog", func() bool { found, _ := filepath.Glob(dir + "/catalogs/*.gz"); return len(found) > 0 })
	if _, err := old.Tier().Restore(testContext(t), tier.RestoreRequest{}); err == nil || !strings.Contains(err.Error(), "without topics") {
		t.Errorf("a restore into a cluster in use: %v", err)
	}

	slow := func(o *Options) { o.tierTiming.Mark = time.Hour }
	b, _ := startBroker(t, t.TempDir(), withTier(t, dir), slow)
	if _, err := b.Tier().Restore(testContext(t), tier.RestoreRequest{}); err == nil || !strings.Contains(err.Error(), "another cluster may still use the store") {
		t.Errorf("a restore beside the running cluster: %v", err)
	}
	stop()
	if _, err := b.Tier().Restore(testContext(t), tier.RestoreRequest{Topics: []string{"other"}, Force: true}); err == nil || !strings.Contains(err.Error(), `no topic "other"`) {
		t.Errorf("a restore of an unknown topic: %v", err)
	}
	done, err := b.Tier().Restore(testContext(t), tier.RestoreRequest{Force: true})
	if err != nil || len(done.Topics) != 1 || done.Topics[0].Records != 50 {
		t.Fatalf("%+v, %v", done, err)
	}
	if got := b.meta.Image().TopicConfig("t")["retention.ms"]; got != "-1" {
		t.Errorf("the topic inherited retention.ms=-1, and now has %q", got)
	}
	produceN(t, client(t, b), "t", 50, 10)
	awaitTier(t, b, "uploads continue", func(s tier.Status) bool { return s.Partitions[0].LocalStart == 60 && s.Stopped == "" })
	for i, r := range consumeN(t, client(t, b, kgo.ConsumeTopics("t")), 60) {
		if r.Offset != int64(i) || string(r.Value) != fmt.Sprint("value ", i) {
			t.Fatalf("record %d has offset %d and value %q", i, r.Offset, r.Value)
		}
	}
}

func TestTierStopsWithoutItsMountAndNeedsItsStore(t *testing.T) {
	t.Parallel()
	data, dir := t.TempDir(), t.TempDir()
	b, stop := startBroker(t, data, withTier(t, dir))
	produceTiered(t, b, 5)
	stop()
	if _, err := Start(testContext(t), Options{DataDir: data, NodeID: 1, Listeners: anyPort, Config: testConfig(t)}); err == nil || !strings.Contains(err.Error(), "--tier") {
		t.Fatalf("a start without the store: %v", err)
	}

	empty := t.TempDir()
	b, _ = startBroker(t, data, withTier(t, empty))
	produceN(t, client(t, b), "t", 5, 5)
	s := awaitTier(t, b, "uploads are stopped", func(s tier.Status) bool { return strings.Contains(s.Stopped, "mount") && s.Nodes[0].BacklogBytes > 0 })
	if files, _ := os.ReadDir(empty); len(files) > 0 || s.Partitions[0].End != 5 || b.Tier().Claim(testContext(t), false) == nil {
		t.Errorf("the wrong store is used: %v, %+v", files, s)
	}
	eventually(t, "metrics and the cluster's status show the stop", func() bool {
		var metrics strings.Builder
		b.WriteMetrics(&metrics)
		status, err := b.Operator().StatusOrOwn(testContext(t))
		return err == nil && strings.Contains(metrics.String(), "millrace_tier_stopped 1\n") && strings.Contains(fmt.Sprint(health.Problems(&status, time.Now())), "mount")
	})
}

func TestTierLeavesAStoreWithTheLowerMarksOfAnotherClusterAlone(t *testing.T) {
	t.Parallel()
	data, other := t.TempDir(), t.TempDir()
	b, stop := startBroker(t, data, withTier(t, t.TempDir()))
	produceTiered(t, b, 5)
	stop()
	if err := store.Dir(other).Put(t.Context(), fmt.Sprintf("marks/%016x-1-%016x", 0, 1), store.Bytes(nil)); err != nil {
		t.Fatal(err)
	}
	b, _ = startBroker(t, data, withTier(t, other))
	awaitTier(t, b, "uploads are stopped", func(s tier.Status) bool { return strings.Contains(s.Stopped, "another store") })
	err := b.Tier().Claim(testContext(t), false)
	if marks, _ := os.ReadDir(other + "/marks"); err == nil || len(marks) != 1 {
		t.Errorf("the claim: %v; marks %v", err, marks)
	}
}

func TestTierDeletesTheObjectsOfADeletedTopicInACluster(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	tiered, f := withTier(t, dir), newFleet(t, 1, 2, 3)
	f.start(func(o *Options) { bootstrap(o); tiered(o) }, 1, 2, 3)
	produceTiered(t, f.b(1), 5)
	for id := range int32(3) {
		awaitTier(t, f.b(id+1), "each broker asks the leader", func(s tier.Status) bool {
			return len(s.Nodes) == 3 && len(s.Partitions) == 1 && s.Partitions[0].HighWatermark == 5 && s.Partitions[0].StoredBytes > 0
		})
	}
	objects := func() []string { found, _ := filepath.Glob(dir + "/*.*/0/*"); return found }
	if _, err := kadm.NewClient(client(t, f.b(1))).DeleteTopic(testContext(t), "t"); err != nil {
		t.Fatal(err)
	}
	awaitTier(t, f.b(1), "the job is complete", func(s tier.Status) bool { return len(s.Partitions) == 0 && s.DeletionJobs == 0 })
	if left := objects(); len(left) > 0 {
		t.Errorf("the store still has %v", left)
	}
}

func TestTierAlarmEndsWhenTheObjectIsBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b, _ := startBroker(t, t.TempDir(), withTier(t, dir))
	produceTiered(t, b, 5)
	objects, _ := filepath.Glob(dir + "/*.*/0/00000000000000000000-*")
	if len(objects) != 1 || os.Rename(objects[0], dir+"/aside") != nil {
		t.Fatalf("objects %v", objects)
	}
	consumer := client(t, b, kgo.ConsumeTopics("t"))
	awaitTier(t, b, "the object is reported", func(s tier.Status) bool { return s.Nodes[0].DamagedObjects == 1 })
	consumer.Close()
	if err := os.Rename(dir+"/aside", objects[0]); err != nil {
		t.Fatal(err)
	}
	awaitTier(t, b, "the alarm has ended", func(s tier.Status) bool { return s.Nodes[0].DamagedObjects == 0 })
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
	b, _ := startBroker(t, t.TempDir(), withTier(t, dir), func(o *Options) { o.TierStore, o.tierTiming.Delete = store.Watch(s), time.Hour })
	c := client(t, b)
	mustCreate(t, c, "t", 1, "remote.storage.enable", "true")
	produceN(t, c, "t", 0, 1)
	eventually(t, "seven uploads were tried", func() bool { return len(s.uploads) == cap(s.uploads) })
	first, last := <-s.uploads, time.Time{}
	for range 6 {
		last = <-s.uploads
	}
	if least := 63 * b.opts.tierTiming.Commit; last.Sub(first) < least { // a lower bound, which no load can break
		t.Errorf("the tries took %v, less than %v", last.Sub(first), least)
	}
}
