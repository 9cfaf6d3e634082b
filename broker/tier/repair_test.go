package tier_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"millrace/broker"
	"millrace/broker/tier/check"
	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// repairWorld is a store in a directory, and the brokers that use it.
type repairWorld struct {
	*refusing
	t   *testing.T
	dir string
	use func(*broker.Options)
}

func newRepairWorld(t *testing.T) *repairWorld {
	dir := t.TempDir()
	w, tiered := &repairWorld{refusing: &refusing{Store: store.Dir(dir)}, t: t, dir: dir}, withTier(t, dir)
	w.use = func(o *broker.Options) { tiered(o); o.TierStore = store.Watch(w.refusing) }
	t.Parallel()
	return w
}

// upload adds objects of ten records each to a topic, from an offset on.
func (w *repairWorld) upload(b *testcluster.Broker, c *kgo.Client, topic string, from, objects int) {
	w.t.Helper()
	for end := from + 10; objects > 0; objects, end = objects-1, end+10 {
		var records []*kgo.Record
		for i := end - 10; i < end; i++ {
			records = append(records, &kgo.Record{Topic: topic, Value: fmt.Append(nil, "value ", i)})
		}
		must.OK(w.t, c.ProduceSync(testcluster.Context(w.t), records...).FirstErr())
		eventually.True(w.t, "the records are uploaded", func() bool { return b.Partitions.Get(topic, 0).Stored().End == int64(end) })
	}
}

func newestKey(b *testcluster.Broker, topic string) object.Key {
	at := b.Partitions.Get(topic, 0).Stored()
	return object.Key{Partition: object.Partition{Topic: at.TopicID, Run: at.Run}, Name: object.Name(at.Newest)}
}

// damage changes the object that has an offset. It is removed if change returns nil.
func (w *repairWorld) damage(b *testcluster.Broker, topic string, offset int64, change func([]byte, object.Entry) []byte) {
	w.t.Helper()
	key := newestKey(b, topic)
	e, _, err := object.Find(w.t.Context(), w.Store, key, offset)
	must.OK(w.t, err)
	key.Name = e.Name
	path := filepath.Join(w.dir, key.String())
	if content := change(must.Get(os.ReadFile(path)), e); content != nil {
		must.OK(w.t, os.WriteFile(path, content, 0o600))
	} else {
		must.OK(w.t, os.Remove(path))
	}
}

// findings returns what a deep check finds.
func (w *repairWorld) findings(b *testcluster.Broker, topic string) []check.Damage {
	at := b.Partitions.Get(topic, 0).Stored()
	return must.Get(check.Partition(context.Background(), w.Store, newestKey(b, topic), at.Start, at.End, check.Options{Depth: check.Deep})).Damage
}

func flipRecord(b []byte, e object.Entry) []byte { b[e.Bytes-2] ^= 1; return b }
func removeObject([]byte, object.Entry) []byte   { return nil }

func expireLocally(t *testing.T, c *kgo.Client, topic string) {
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeTopic, topic, map[string]string{"local.retention.bytes": "0"}, 0)
}

func TestObjectIsVerifiedAndRepairedBeforeItsLastCopyGoes(t *testing.T) {
	w := newRepairWorld(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), w.use)
	c := testcluster.Client(t, b)
	var topics []string
	for kind, change := range map[string]func([]byte, object.Entry) []byte{
		"flipped": flipRecord, "missing": removeObject,
		"cut":  func(b []byte, e object.Entry) []byte { return b[:e.Bytes/2] },
		"seed": func(b []byte, e object.Entry) []byte { b[e.Bytes+1] ^= 1; return flipRecord(b, e) },
	} {
		for _, offset := range []int64{0, 10, 29} {
			topic := fmt.Sprint(kind, "-", offset)
			testcluster.CreateTopic(t, c, topic, 1, "remote.storage.enable", "true")
			w.upload(b, c, topic, 0, 3)
			w.damage(b, topic, offset, change)
			expireLocally(t, c, topic)
			topics = append(topics, topic)
		}
	}
	for _, topic := range topics {
		offloaded(t, topic, 0, 30, b)
		if found := w.findings(b, topic); len(found) > 0 {
			t.Fatalf("%s: %+v", topic, found)
		}
		w.upload(b, c, topic, 30, 1)
		consumeRange(t, b, topic, 0, 40)
	}
	eventually.True(t, "the alarm has ended", func() bool { return b.Tier().Health().DamagedObjects == 0 })
}

func TestObjectIsRepairedFromACopyThatBeginsInsideIt(t *testing.T) {
	w := newRepairWorld(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), w.use)
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1)
	testcluster.ProduceN(t, c, "t", 0, 5)
	testcluster.ProduceN(t, c, "t", 5, 5)
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeTopic, "t", map[string]string{"remote.storage.enable": "true"}, 0)
	eventually.True(t, "the first half is dropped", func() bool { return b.Partitions.Get("t", 0).Log().SetLocalStart(5) == nil })
	path := filepath.Join(w.dir, newestKey(b, "t").String())
	original := must.Get(os.ReadFile(path))

	w.damage(b, "t", 0, flipRecord)
	if d := w.findings(b, "t")[0]; !b.Tier().Repair(testcluster.Context(t), &d) || !bytes.Equal(must.Get(os.ReadFile(path)), original) {
		t.Fatalf("damage in the half that the replica has: %+v", d)
	}
	w.damage(b, "t", 0, func(b []byte, _ object.Entry) []byte { b[70] ^= 1; return b })
	if d := w.findings(b, "t")[0]; b.Tier().Repair(testcluster.Context(t), &d) || !d.Final || !d.Held {
		t.Errorf("damage in the other half: %+v", d)
	}
}

func TestAllReplicasKeepTheirCopiesUntilTheObjectIsRepaired(t *testing.T) {
	w, f := newRepairWorld(t), testcluster.New(t, 1, 2, 3)
	f.Start(func(o *broker.Options) { testcluster.Bootstrap(o); w.use(o) }, 1, 2, 3)
	all := func() []*testcluster.Broker { return []*testcluster.Broker{f.Broker(1), f.Broker(2), f.Broker(3)} }
	c := testcluster.Client(t, f.Broker(1))
	for _, topic := range []string{"t", "intact"} {
		f.Create(1, testcluster.Configured(testcluster.TopicOn(topic, 1, 2, 3), "remote.storage.enable", "true"))
		w.upload(f.Broker(1), c, topic, 0, 2)
	}
	w.refuses.Store("put objects")
	w.damage(f.Broker(1), "t", 0, removeObject)
	if d := w.findings(f.Broker(1), "t")[0]; f.Broker(1).Tier().Repair(testcluster.Context(t), &d) || d.Final || !d.Held || !strings.Contains(d.Obstacle, "refuses") {
		t.Fatalf("%+v", d)
	}

	f.StopAll()
	f.Start(w.use, 1, 2, 3)
	for _, b := range all() {
		eventually.True(t, "the alarm is back", func() bool { return b.Tier().Health().DamagedObjects == 1 })
	}
	c = testcluster.Client(t, f.Broker(1))
	expireLocally(t, c, "t")
	expireLocally(t, c, "intact")
	offloaded(t, "intact", 0, 20, all()...)
	w.awaitRefusals(t, 3, nothing)
	for _, b := range all() {
		if start := b.Partitions.Get("t", 0).Log().LocalStart(); start != 0 {
			t.Fatalf("broker %d has dropped its records below %d", b.NodeID, start)
		}
	}

	w.refuses.Store("")
	offloaded(t, "t", 0, 20, all()...)
	consumeRange(t, f.Broker(1), "t", 0, 20)
}

func TestReturningFollowerRepairsAnObjectBeforeItDiscardsItsLog(t *testing.T) {
	w, f := newRepairWorld(t), testcluster.New(t, 1, 2, 3)
	f.Start(func(o *broker.Options) { testcluster.Bootstrap(o); w.use(o) }, 1, 2, 3)
	leader := f.Broker(1)
	c := testcluster.Client(t, leader)
	f.Create(1, testcluster.Configured(testcluster.TopicOn("t", 1, 3), "remote.storage.enable", "true", "min.insync.replicas", "1"))
	w.upload(leader, c, "t", 0, 2)
	f.StopNode(3)
	w.upload(leader, c, "t", 20, 1)
	expireLocally(t, c, "t")
	offloaded(t, "t", 0, 30, leader)
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeTopic, "t", map[string]string{"local.retention.bytes": "-2"}, 0)
	w.damage(leader, "t", 0, flipRecord)
	if d := w.findings(leader, "t")[0]; leader.Tier().Repair(testcluster.Context(t), &d) || d.Final {
		t.Fatalf("while the follower is away: %+v", d)
	}

	f.Start(w.use, 3)
	offloaded(t, "t", 0, 30, f.Broker(3))
	if found := w.findings(leader, "t"); len(found) > 0 {
		t.Fatalf("%+v", found)
	}
}
