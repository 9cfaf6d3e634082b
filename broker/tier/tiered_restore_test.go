package tier_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/tier"
	"millrace/broker/tier/object"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// lostBroker is a broker with the tiered topic t, whose store is restored after it has stopped.
type lostBroker struct {
	t    *testing.T
	dir  string
	b    *testcluster.Broker
	stop func()
	end  int
}

// rareCatalogs lets a broker write a catalog only for changes of topics and log starts.
func rareCatalogs(o *broker.Options) { o.Hooks.TierTiming.Mark = time.Hour }

func newLostBroker(t *testing.T) *lostBroker {
	l := &lostBroker{t: t, dir: t.TempDir()}
	l.b, l.stop = testcluster.StartBroker(t, t.TempDir(), withTier(t, l.dir), rareCatalogs)
	testcluster.CreateTopic(t, testcluster.Client(t, l.b), "t", 1, "remote.storage.enable", "true")
	eventually.True(t, "there is a catalog", func() bool { return len(l.catalogs()) > 0 })
	return l
}

func (l *lostBroker) catalogs() []string { return must.Get(filepath.Glob(l.dir + "/catalogs/*.gz")) }

// upload adds objects of one record, each from a producer of its own, and returns the files of all objects.
func (l *lostBroker) upload(objects int) []string {
	for range objects {
		produceOne(l.t, testcluster.Client(l.t, l.b), l.end)
		l.end++
		testcluster.AwaitTier(l.t, l.b, "the record is uploaded", func(s tier.Status) bool { return s.Partitions[0].End == int64(l.end) })
	}
	p := must.Get(l.b.Tier().Status(testcluster.Context(l.t), []string{"t"})).Partitions[0]
	return must.Get(filepath.Glob(filepath.Join(l.dir, object.Partition{Topic: p.TopicID, Run: p.Run}.Prefix(), "0*")))
}

// successor stops the broker, and starts an empty one on its store.
func (l *lostBroker) successor(data string, mods ...func(*broker.Options)) (*testcluster.Broker, func()) {
	l.stop()
	return testcluster.StartBroker(l.t, data, append([]func(*broker.Options){withTier(l.t, l.dir)}, mods...)...)
}

// produceOne writes a record to t, which must be acknowledged with an offset.
func produceOne(t *testing.T, c *kgo.Client, offset int) {
	t.Helper()
	r, err := c.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "t", Value: fmt.Append(nil, "value ", offset)}).First()
	if err != nil || r.Offset != int64(offset) {
		t.Fatalf("acknowledged with offset %d, want %d: %v", r.Offset, offset, err)
	}
}

func producerIDOf(t *testing.T, c *kgo.Client) int64 {
	t.Helper()
	id, _, err := c.ProducerID(testcluster.Context(t))
	must.OK(t, err)
	return id
}

func restoreAll(t *testing.T, b *testcluster.Broker, topics ...string) tier.Restored {
	t.Helper()
	done, err := b.Tier().Restore(testcluster.Context(t), tier.RestoreRequest{Topics: topics, Force: true})
	must.OK(t, err)
	return done
}

func wantRefusal(t *testing.T, b *testcluster.Broker, q tier.RestoreRequest, words string) {
	t.Helper()
	if _, err := b.Tier().Restore(testcluster.Context(t), q); err == nil || !strings.Contains(err.Error(), words) {
		t.Fatalf("%v; want a refusal with %q", err, words)
	}
}

// abandoned makes a broker take every mark of another cluster for old.
func abandoned(o *broker.Options) {
	o.Hooks.TierTiming.Mark, o.Hooks.TierTiming.Delete = 100*time.Millisecond, 50*time.Millisecond
}

// awaitAbandoned waits until only the content of the store stands in the way of a restore, and returns the dry run.
func awaitAbandoned(t *testing.T, b *testcluster.Broker) (dry tier.Restored) {
	t.Helper()
	eventually.True(t, "the marks are old", func() bool {
		dry = must.Get(b.Tier().Restore(testcluster.Context(t), tier.RestoreRequest{DryRun: true}))
		return !strings.Contains(dry.Refusal, "may still use")
	})
	return dry
}

func TestProducersThatConnectBeforeARestoreLoseNoRecords(t *testing.T) {
	t.Parallel()
	l := newLostBroker(t)
	l.upload(3)
	b, _ := l.successor(t.TempDir())
	early, transactional := testcluster.Client(t, b), testcluster.TransactionalClient(t, b, "tx")
	producerIDOf(t, early)
	producerIDOf(t, transactional)
	restoreAll(t, b)
	produceOne(t, early, 3)
	produceOne(t, testcluster.Client(t, b), 4)
	testcluster.WriteTransaction(t, transactional, "t", "value 5", true)
	if got := testcluster.ReadCommitted(t, b, "t", 6); got[3] != "value 3" || got[5] != "value 5" {
		t.Errorf("%q", got)
	}
}

func TestARestoreRefusesAClusterThatGaveOutProducerIDsWithoutTheStore(t *testing.T) {
	t.Parallel()
	l, data := newLostBroker(t), t.TempDir()
	l.upload(1)
	b, stop := testcluster.StartBroker(t, data)
	producerIDOf(t, testcluster.Client(t, b))
	stop()
	b, _ = l.successor(data)
	wantRefusal(t, b, tier.RestoreRequest{Force: true}, "gave out producer ids")
}

func TestClientsDoNotCreateTheTopicsThatAwaitARestore(t *testing.T) {
	t.Parallel()
	l := newLostBroker(t)
	l.upload(1)
	b, _ := l.successor(t.TempDir())
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation, req.Topics = true, []kmsg.MetadataRequestTopic{{Topic: new("t")}, {Topic: new("untiered")}}
	c := testcluster.Client(t, b)
	eventually.True(t, "the other topic is created", func() bool {
		testcluster.Ask(t, c, req)
		return b.Meta.Image().Topic("untiered") != nil
	})
	if b.Meta.Image().Topic("t") != nil {
		t.Fatal("the client has created the topic")
	}
	testcluster.ProduceN(t, c, "untiered", 0, 1)
	testcluster.CreateTopic(t, c, "t", 1)
	wantRefusal(t, b, tier.RestoreRequest{Force: true}, "another topic with the name t")
	must.Get(kadm.NewClient(c).DeleteTopic(testcluster.Context(t), "t"))
	restoreAll(t, b)
	produceOne(t, testcluster.Client(t, b), 1)
}

func TestARestoreNamesTheOtherTopicsAndCanBeRepeatedForThem(t *testing.T) {
	t.Parallel()
	l := newLostBroker(t)
	l.upload(1)
	testcluster.CreateTopic(t, testcluster.Client(t, l.b), "u", 2, "remote.storage.enable", "true")
	b, _ := l.successor(t.TempDir())
	if done := restoreAll(t, b, "u"); !slices.Equal(done.Remaining, []string{"t"}) {
		t.Errorf("%+v", done)
	}
	c := testcluster.Client(t, b)
	producerIDOf(t, c)
	eventually.True(t, "the new cluster has a catalog", func() bool { return strings.Contains(slices.Max(l.catalogs()), "/00000001-") })
	for range 2 {
		if done := restoreAll(t, b); len(done.Topics) != 2 || done.Topics[0].Records != 1 || len(done.Remaining) > 0 || !done.Complete() {
			t.Errorf("%+v", done)
		}
	}
	produceOne(t, c, 1)
}

func TestARestoreKeepsAndRemembersWhatItLeavesOut(t *testing.T) {
	t.Parallel()
	l, data := newLostBroker(t), t.TempDir()
	files := l.upload(5)
	late := must.Get(os.ReadFile(files[0]))
	b, stop := l.successor(data, abandoned)
	must.OK(t, os.Remove(files[0]))
	must.OK(t, os.Remove(files[3]))
	dry := awaitAbandoned(t, b)
	wantRefusal(t, b, tier.RestoreRequest{}, "t-0: offsets 3 to 4 are left out")
	if len(dry.Losses) != 2 || !strings.Contains(dry.Refusal, "nothing was restored") || b.Meta.Image().Topic("t") != nil {
		t.Fatalf("%+v", dry)
	}
	if done := restoreAll(t, b); done.Complete() || !slices.Equal(done.Losses, dry.Losses) {
		t.Fatalf("%+v", done)
	}
	stop()

	// An orphan that no loss names shows when a sweep has passed the others.
	key, _ := object.ParseKey(strings.TrimPrefix(files[0], l.dir+"/"))
	key.Begin, key.Epoch = 4, 3<<16
	key.Random = uint64(time.Now().Add(time.Hour).Unix()) << 32
	orphan := filepath.Join(l.dir, key.String())
	must.OK(t, os.WriteFile(files[0], late, 0o600))
	b, _ = l.successor(data, abandoned, func(o *broker.Options) { o.Hooks.TierTiming.Sweep = 100 * time.Millisecond })
	c := testcluster.Client(t, b)
	for offset := 3; offset < 6; offset++ {
		produceOne(t, c, offset)
	}
	s := testcluster.AwaitTier(t, b, "uploads have passed the old objects", func(s tier.Status) bool { return s.Partitions[0].End == 6 })
	if again := restoreAll(t, b); s.Missing["t"] != "0:0-0,0:3-4" || again.Complete() {
		t.Errorf("status %v; the restore again: %+v", s.Missing, again)
	}
	must.OK(t, os.WriteFile(orphan, late, 0o600))
	eventually.True(t, "the orphan is swept", func() bool { _, err := os.Stat(orphan); return os.IsNotExist(err) })
	for _, file := range []string{files[0], files[4]} {
		if _, err := os.Stat(file); err != nil {
			t.Error(err)
		}
	}
}

func TestARestoreStepsBackFromADamagedSeedAndCatalog(t *testing.T) {
	t.Parallel()
	l := newLostBroker(t)
	files := l.upload(2)
	p := must.Get(l.b.Tier().Status(testcluster.Context(t), nil)).Partitions[0]
	b, _ := l.successor(t.TempDir())
	content := must.Get(os.ReadFile(files[1]))
	content[p.StoredBytes/2+2]++ // both objects have one batch of the same size, which the seed follows
	must.OK(t, os.WriteFile(files[1], content, 0o600))
	must.OK(t, os.WriteFile(l.dir+"/catalogs/00000000-ffffffffffffffff.json.gz", []byte("cut"), 0o600))
	if done := restoreAll(t, b); len(done.DamagedCatalogs) != 1 || len(done.Losses) != 1 || done.Topics[0].Records != 1 {
		t.Fatalf("%+v", done)
	}
	produceOne(t, testcluster.Client(t, b), 1)
}

func TestDeletedRecordsStayDeletedAfterARestore(t *testing.T) {
	t.Parallel()
	for _, orderly := range []bool{true, false} {
		l := newLostBroker(t)
		l.upload(3)
		newest := slices.Max(l.catalogs())
		var before kadm.Offsets
		before.AddOffset("t", 0, 2, -1)
		must.OK(t, must.Get(kadm.NewClient(testcluster.Client(t, l.b)).DeleteRecords(testcluster.Context(t), before)).Error())
		if !orderly { // the store is taken while the broker runs
			eventually.True(t, "there is a new catalog", func() bool { return slices.Max(l.catalogs()) != newest })
			l.stop = func() {}
		}
		b, _ := l.successor(t.TempDir())
		if done := restoreAll(t, b); done.Topics[0].Records != 1 || !done.Complete() {
			t.Errorf("orderly %v: %+v", orderly, done)
		}
	}
}

func TestTheWaitForAnUploadOutlastsARestart(t *testing.T) {
	t.Parallel()
	data, hourly := t.TempDir(), withTier(t, t.TempDir(), "millrace.tier.upload.ms", "3600000")
	b, stop := testcluster.StartBroker(t, data, hourly)
	c := testcluster.Client(t, b)
	for topic, age := range map[string]time.Duration{"old": 2 * time.Hour, "young": 30 * time.Minute} {
		testcluster.CreateTopic(t, c, topic, 1, "remote.storage.enable", "true")
		must.OK(t, c.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: topic, Timestamp: time.Now().Add(-age)}).FirstErr())
	}
	stop()
	b, _ = testcluster.StartBroker(t, data, hourly)
	testcluster.AwaitTier(t, b, "the old record is uploaded, and the young one has its age", func(s tier.Status) bool {
		return s.Partitions[0].End == 1 && s.Partitions[1].End == 0 && s.Partitions[1].BacklogMillis >= (29*time.Minute).Milliseconds()
	})
}

func TestABackupNamesAndKeepsTheObjectsThatItLacks(t *testing.T) {
	t.Parallel()
	data, backup, dir := t.TempDir(), t.TempDir(), t.TempDir()
	l := &lostBroker{t: t, dir: dir}
	l.b, l.stop = testcluster.StartBroker(t, data, withTier(t, dir), abandoned)
	testcluster.CreateTopic(t, testcluster.Client(t, l.b), "t", 1, "remote.storage.enable", "true")
	l.upload(1)
	l.stop()
	must.OK(t, os.CopyFS(backup, os.DirFS(data)))
	l.b, l.stop = l.successor(data, abandoned)
	files := l.upload(2)
	b, _ := testcluster.StartBroker(t, backup, withTier(t, dir), abandoned, func(o *broker.Options) { o.Hooks.TierTiming.Sweep = 100 * time.Millisecond })
	eventually.True(t, "the claim would name the offsets", func() bool {
		ahead, _ := b.Tier().Ahead(testcluster.Context(t))
		return slices.Equal(ahead, []tier.Ahead{{Topic: "t", End: 1, StoreEnd: 3}})
	})
	l.stop()
	must.OK(t, b.Tier().Claim(testcluster.Context(t), true))
	l.b, l.end = b, 1
	l.upload(3)
	key, _ := object.ParseKey(strings.TrimPrefix(files[2], dir+"/"))
	key.Begin, key.Random = 3, uint64(time.Now().Add(time.Hour).Unix())<<32
	orphan := filepath.Join(dir, key.String())
	must.OK(t, os.WriteFile(orphan, nil, 0o600))
	eventually.True(t, "a later orphan is swept", func() bool { _, err := os.Stat(orphan); return os.IsNotExist(err) })
	for _, file := range files {
		if _, err := os.Stat(file); err != nil {
			t.Error(err)
		}
	}
}
