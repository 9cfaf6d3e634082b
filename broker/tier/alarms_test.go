package tier_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"

	"millrace/broker"
	"millrace/broker/tier"
	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// refusing is a store that refuses one kind of call, such as "delete marks" or "get objects".
type refusing struct {
	store.Store
	refuses           atomic.Value
	refused, catalogs atomic.Int64
}

// startRefusing starts a broker whose topic t has five records in such a store.
func startRefusing(t *testing.T) (*refusing, *testcluster.Broker) {
	t.Parallel()
	dir := t.TempDir()
	s := &refusing{Store: store.Dir(dir)}
	b, _ := testcluster.StartBroker(t, t.TempDir(), withTier(t, dir), func(o *broker.Options) { o.TierStore = store.Watch(s) })
	testcluster.ProduceTiered(t, b, 5)
	return s, b
}

func (s *refusing) check(operation, key string) error {
	kind, _, _ := strings.Cut(key, "/")
	if _, ok := object.ParseKey(key); ok {
		kind = "objects"
	}
	if s.refuses.Load() != operation+" "+kind {
		return nil
	}
	s.refused.Add(1)
	return store.ErrRefused
}

func (s *refusing) Put(ctx context.Context, key string, body store.Body) error {
	if err := s.check("put", key); err != nil {
		return err
	}
	if strings.HasPrefix(key, "catalogs/") {
		s.catalogs.Add(1)
	}
	return s.Store.Put(ctx, key, body)
}

func (s *refusing) Get(ctx context.Context, key string, pos int64, p []byte) error {
	if err := s.check("get", key); err != nil {
		return err
	}
	return s.Store.Get(ctx, key, pos, p)
}

func (s *refusing) Delete(ctx context.Context, key string) error {
	if err := s.check("delete", key); err != nil {
		return err
	}
	return s.Store.Delete(ctx, key)
}

// awaitRefusals waits until the store has refused n further calls.
func (s *refusing) awaitRefusals(t *testing.T, n int64, meanwhile func()) {
	t.Helper()
	n += s.refused.Load()
	eventually.True(t, "the call is repeated", func() bool {
		meanwhile()
		return s.refused.Load() >= n
	})
}

func awaitFailing(t *testing.T, b *testcluster.Broker, want bool, meanwhile func()) {
	t.Helper()
	eventually.True(t, "the alarm follows the store", func() bool {
		meanwhile()
		return b.Tier().Health().Failing == want
	})
}

func nothing() {}

func TestTheAlarmLastsAsLongAsOneKindOfCallIsRefused(t *testing.T) {
	for _, call := range []string{"put catalogs", "delete catalogs", "put marks", "delete marks", "delete objects"} {
		t.Run(call, func(t *testing.T) {
			s, b := startRefusing(t)
			c := testcluster.Client(t, b)
			s.refuses.Store(call)
			var trim kadm.Offsets
			trim.AddOffset("t", 0, 5, -1)
			must.Get(kadm.NewClient(c).DeleteRecords(testcluster.Context(t), trim))
			upload := func() { testcluster.ProduceN(t, c, "t", 0, 1) }
			awaitFailing(t, b, true, upload)
			s.awaitRefusals(t, 3, func() {
				if upload(); !b.Tier().Health().Failing {
					t.Fatal("other tasks that succeed have ended the alarm")
				}
			})
			s.refuses.Store("")
			awaitFailing(t, b, false, nothing)
		})
	}
}

func TestRefusedDeletionsOfADeletedTopicRaiseTheAlarm(t *testing.T) {
	s, b := startRefusing(t)
	s.refuses.Store("delete objects")
	must.Get(kadm.NewClient(testcluster.Client(t, b)).DeleteTopic(testcluster.Context(t), "t"))
	awaitFailing(t, b, true, nothing)
	s.refuses.Store("")
	awaitFailing(t, b, false, nothing)
}

func TestACatalogIsNotWrittenAgainBecauseAnOldOneStays(t *testing.T) {
	s, b := startRefusing(t)
	c := testcluster.Client(t, b)
	s.refuses.Store("delete catalogs")
	awaitFailing(t, b, true, func() { testcluster.ProduceN(t, c, "t", 0, 1) })
	testcluster.AwaitTier(t, b, "all is uploaded", func(s tier.Status) bool { return s.Partitions[0].End == s.Partitions[0].HighWatermark })
	before := s.catalogs.Load()
	s.awaitRefusals(t, 6, nothing)
	if n := s.catalogs.Load() - before; n > 2 { // one may be under way, and one is due for the last upload
		t.Errorf("%d catalogs were written", n)
	}
}

func TestTheAlarmForARefusedObjectOutlastsTheConsumer(t *testing.T) {
	s, b := startRefusing(t)
	s.refuses.Store("get objects")
	consumer := testcluster.Client(t, b, kgo.ConsumeTopics("t"))
	awaitFailing(t, b, true, nothing)
	consumer.Close()
	s.awaitRefusals(t, 5, nothing)
	n := must.Get(b.Tier().Status(testcluster.Context(t), nil)).Nodes[0]
	if !n.Failing || n.DamagedObjects != 0 || len(n.Suspects) != 1 || !strings.Contains(n.LastError, store.ErrRefused.Error()) {
		t.Errorf("%+v", n)
	}
	s.refuses.Store("")
	awaitFailing(t, b, false, nothing)
}

func TestTheAlarmEndsWhenAFailingUploadIsNoLongerWanted(t *testing.T) {
	s, b := startRefusing(t)
	c := testcluster.Client(t, b)
	s.refuses.Store("put objects")
	testcluster.ProduceN(t, c, "t", 5, 1)
	awaitFailing(t, b, true, nothing)
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeTopic, "t", map[string]string{"local.retention.bytes": "-2", "remote.log.copy.disable": "true"}, 0)
	awaitFailing(t, b, false, nothing)
}

func TestUploadsGoOnWhenTheirRateLimitIsLifted(t *testing.T) {
	const limit = "remote.log.manager.copy.max.bytes.per.second"
	_, b := startRefusing(t)
	c := testcluster.Client(t, b)
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeBroker, "", map[string]string{limit: "1"}, 0)
	testcluster.AwaitTier(t, b, "the status names the limit", func(s tier.Status) bool {
		testcluster.ProduceN(t, c, "t", 0, 100)
		return strings.Contains(s.Partitions[0].Waiting, limit)
	})
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeBroker, "", map[string]string{limit: "1000000000"}, 0)
	testcluster.AwaitTier(t, b, "all is uploaded", func(s tier.Status) bool { return s.Partitions[0].End == s.Partitions[0].HighWatermark })
}
