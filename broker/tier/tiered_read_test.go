package tier_test

import (
	"os"
	"slices"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTieredRecordsAreConsumedFromBothTiersAndAfterARestart(t *testing.T) {
	s, dir := newDirectoryStore(t), t.TempDir()
	b, stop := testcluster.StartBroker(t, dir, s.use(t))
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, tieredSettings()...)
	offload(t, c, "t", 0, 3000, b)
	offload(t, c, "t", 3000, 500, b)
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeTopic, "t", map[string]string{"local.retention.bytes": "-2"}, 0)
	testcluster.ProduceN(t, c, "t", 3500, 100)
	consumeRange(t, b, "t", 0, 3600)
	stop()
	b, _ = testcluster.StartBroker(t, dir, s.use(t))
	consumeRange(t, b, "t", 0, 3600, kgo.FetchMaxPartitionBytes(100), kgo.DisableFetchSessions())
	if log := b.Partitions.Get("t", 0).Log(); log.LogStartOffset() != 0 || log.LocalStart() != 3500 {
		t.Errorf("log start %d, local start %d", log.LogStartOffset(), log.LocalStart())
	}
}

func TestTieredFetchWaitsForTheStoreOnlyWithoutOtherRecords(t *testing.T) {
	s := newDirectoryStore(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t, "remote.fetch.max.wait.ms", "3600000"))
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, tieredSettings()...)
	offload(t, c, "t", 0, 10, b)
	testcluster.ProduceN(t, c, "plain", 0, 1)
	s.unreadable.Store(true)

	var waiting []*testcluster.Conn
	for range 100 { // more than there are workers
		conn := testcluster.Dial(t, b)
		_, _ = conn.Write(testcluster.Framed(testcluster.FetchRequest(11, "t", 0), 1))
		waiting = append(waiting, conn)
	}
	eventually.True(t, "a download has failed", func() bool { return s.refused.Load() > 0 })
	both := testcluster.FetchRequest(11, "t", 0)
	both.Topics, both.MaxWaitMillis = append(both.Topics, testcluster.FetchRequest(11, "plain", 0).Topics...), 3_600_000
	topics := testcluster.Dial(t, b).Fetch(both, time.Minute).Topics
	if cold, hot := topics[0].Partitions[0], topics[1].Partitions[0]; cold.ErrorCode != 0 || len(cold.RecordBatches) > 0 || len(hot.RecordBatches) == 0 {
		t.Errorf("%+v", topics)
	}
	testcluster.WantCode(t, "a search during the outage", offsetAt(t, c, "t", 1, 10).ErrorCode, kerr.RequestTimedOut)
	if r := offsetAt(t, c, "t", time.Now().Add(time.Hour).UnixMilli(), 10); r.ErrorCode != 0 || r.Offset != -1 {
		t.Errorf("a search behind all objects: %+v", r)
	}

	s.unreadable.Store(false)
	for _, conn := range waiting {
		_, body, err := conn.Receive(time.Minute)
		resp := kmsg.FetchResponse{Version: 11}
		if err != nil || resp.ReadFrom(body) != nil || len(resp.Topics[0].Partitions[0].RecordBatches) == 0 {
			t.Fatalf("after the outage: %+v, %v", resp, err)
		}
	}
}

func TestTieredObjectThatIsDamagedIsAnErrorAndNeverSkipped(t *testing.T) {
	s := newDirectoryStore(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t))
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, tieredSettings()...)
	offload(t, c, "t", 0, 10, b)
	offload(t, c, "t", 10, 10, b)
	oldest := s.objects(b.Partitions.Get("t", 0))[0]
	raw, err := os.ReadFile(oldest)
	if err != nil {
		t.Fatal(err)
	}
	raw[70] ^= 1
	if err := os.WriteFile(oldest, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	req := testcluster.FetchRequest(11, "t", 0)
	req.MaxWaitMillis = 60_000
	testcluster.WantCode(t, "a fetch", testcluster.Dial(t, b).Fetch(req, time.Minute).Topics[0].Partitions[0].ErrorCode, kerr.KafkaStorageError)
	testcluster.WantCode(t, "a search", offsetAt(t, c, "t", 1, 60_000).ErrorCode, kerr.KafkaStorageError)
	trim(t, c, "t", 10)
	consumeRange(t, b, "t", 10, 20)
}

func TestTieredObjectsAreReadWithoutTheNewestOne(t *testing.T) {
	s := newDirectoryStore(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t))
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, tieredSettings()...)
	offload(t, c, "t", 0, 10, b)
	offload(t, c, "t", 10, 1, b)
	objects := s.objects(b.Partitions.Get("t", 0))
	if err := os.Remove(objects[len(objects)-1]); err != nil {
		t.Fatal(err)
	}
	consumeRange(t, b, "t", 0, 10)
	eventually.True(t, "the object is reported", func() bool { return b.Tier().Health().DamagedObjects == 1 })
}

func TestTieredTransactionsShowOnlyCommittedRecords(t *testing.T) {
	s := newDirectoryStore(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t))
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1, tieredSettings()...)
	one, long := testcluster.TransactionalClient(t, b, "one"), testcluster.TransactionalClient(t, b, "long")
	testcluster.WriteTransaction(t, one, "t", "a", true)
	if err := long.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	testcluster.ProduceN(t, long, "t", 0, 1)
	testcluster.WriteTransaction(t, one, "t", "aborted", false)
	testcluster.WriteTransaction(t, one, "t", "b", true)
	p := b.Partitions.Get("t", 0)
	eventually.True(t, "the first transaction is uploaded", func() bool { return p.Stored().End >= 2 })
	if at := p.Stored(); at.End > 2 {
		t.Errorf("the store ends at %d, beyond an open transaction", at.End)
	}
	if err := long.EndTransaction(testcluster.Context(t), kgo.TryAbort); err != nil {
		t.Fatal(err)
	}
	testcluster.WriteTransaction(t, one, "t", "c", true)
	offloaded(t, "t", 0, 10, b)
	if got := testcluster.ReadCommitted(t, b, "t", 3); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("read %q", got)
	}
}

func TestTieredRecordsReachAShareGroup(t *testing.T) {
	s := newDirectoryStore(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t))
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "jobs", 1, tieredSettings()...)
	offload(t, c, "jobs", 0, 30, b)
	offload(t, c, "jobs", 30, 30, b)
	workers := testcluster.NewShareMembers(t, b)
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeGroupConfig, "queue", map[string]string{"share.auto.offset.reset": "by_duration:PT1H"}, 0)
	defer workers.Join()()
	workers.Await(60)
}

func TestTieredOffsetsAreListedWithTheirEpochs(t *testing.T) {
	s, dir := newDirectoryStore(t), t.TempDir()
	b, stop := testcluster.StartBroker(t, dir, s.use(t))
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, tieredSettings("retention.ms", "-1")...)
	want := func(timestamp, offset int64, epoch int32) {
		t.Helper()
		if r := offsetAt(t, c, "t", timestamp, 60_000); r.ErrorCode != 0 || r.Offset != offset || r.LeaderEpoch != epoch {
			t.Errorf("timestamp %d: %+v, want offset %d in epoch %d", timestamp, r, offset, epoch)
		}
	}
	first, _ := b.Partitions.Get("t", 0).LeaderEpoch()
	want(-5, -1, -1)
	want(-6, 0, first)
	produceAt(t, c, "t", 100, 900, 200)
	stop()
	b, _ = testcluster.StartBroker(t, dir, s.use(t))
	c = testcluster.Client(t, b)
	produceAt(t, c, "t", 300, 400)
	second, _ := b.Partitions.Get("t", 0).LeaderEpoch()
	offloaded(t, "t", 0, 5, b)
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeTopic, "t", map[string]string{"remote.log.copy.disable": "true", "local.retention.bytes": "-2"}, 0)
	produceAt(t, c, "t", 500, 900)
	want(-2, 0, first)
	want(-3, 1, first)
	want(-4, 5, second)
	want(-5, 4, second)
	want(-6, 5, second)
	want(0, 0, first)
	want(150, 1, first)
	want(901, -1, -1)
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: first}}}}
	if r := testcluster.Ask(t, c, req).Topics[0].Partitions[0]; r.ErrorCode != 0 || r.EndOffset != 3 || r.LeaderEpoch != first {
		t.Errorf("the end of the first epoch: %+v", r)
	}
	trim(t, c, "t", 2)
	want(0, 2, first)
	want(350, 4, second)
	want(450, 5, second)
	produceAt(t, c, "t", 1000)
	want(-3, 7, second)
}

func TestTieredRecordsGiveALagItsAge(t *testing.T) {
	s := newDirectoryStore(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t))
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, tieredSettings()...)
	testcluster.ProduceAged(t, c, "t", 0, 10)
	offloaded(t, "t", 0, 10, b)
	testcluster.CommitOffset(t, c, "g", "t", 0, 7)
	eventually.True(t, "the lag is three hours old", func() bool {
		return must.Get(b.Overview().Group(testcluster.Context(t), "g")).Partitions[0].Age.Truncate(time.Hour) == 3*time.Hour
	})
}
