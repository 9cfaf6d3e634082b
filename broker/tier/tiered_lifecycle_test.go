package tier_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"millrace/broker"
	"millrace/engine"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// trim deletes the records of partition 0 below an offset.
func trim(t *testing.T, c *kgo.Client, topic string, offset int64) {
	t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, At: offset, LeaderEpoch: -1})
	answers, err := kadm.NewClient(c).DeleteRecords(testcluster.Context(t), offsets)
	if a, _ := answers.Lookup(topic, 0); err != nil || a.Err != nil || a.LowWatermark != offset {
		t.Fatalf("delete records below %d: %+v, %v", offset, a, err)
	}
}

func awaitLogStart(t *testing.T, b *testcluster.Broker, topic string, start int64) {
	t.Helper()
	log := b.Partitions.Get(topic, 0).Log()
	eventually.True(t, fmt.Sprintf("%s starts at %d on broker %d", topic, start, b.NodeID), func() bool { return log.LogStartOffset() == start })
}

func TestTieredRetentionBySizeAndByTime(t *testing.T) {
	s := newDirectoryStore(t)
	var log testcluster.LogLines
	b, stop := testcluster.StartBroker(t, t.TempDir(), s.use(t), log.Collect)
	c, now := testcluster.Client(t, b, kgo.ProducerBatchCompression(kgo.NoCompression())), time.Now().UnixMilli()
	for topic, limit := range map[string]map[string]string{"size": {"retention.bytes": "2000"}, "time": {"retention.ms": "3600000"}} {
		testcluster.CreateTopic(t, c, topic, 1, tieredSettings()...)
		for i, hours := range []int64{5, 3, 0, 0} { // an object each
			produceAt(t, c, topic, now-hours*3_600_000)
			offloaded(t, topic, 0, int64(i+1), b)
		}
		testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeTopic, topic, limit, 0)
		awaitLogStart(t, b, topic, 2)
		testcluster.WantCode(t, topic, testcluster.Dial(t, b).Fetch(testcluster.FetchRequest(11, topic, 0), time.Minute).Topics[0].Partitions[0].ErrorCode, kerr.OffsetOutOfRange)
		if first := testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics(topic)), 2)[0]; first.Offset != 2 {
			t.Errorf("%s begins with offset %d", topic, first.Offset)
		}
	}
	trim(t, c, "time", 3)
	stop()
	for _, want := range []string{
		`"retention deleted records" topic=size records=2 offsets=0:0-1`,
		`"retention deleted records" topic=time records=2 offsets=0:0-1 cause="retention.ms=3600000"`,
		`"a client deleted records" topic=time records=1 offsets=0:2-2 cause="DeleteRecords of client kgo at `,
	} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("no %s in\n%s", want, log.String())
		}
	}
}

// TestTieredSegmentsOfOneRecord: only closed segments are uploaded and dropped before millrace.tier.upload.ms has passed.
func TestTieredSegmentsOfOneRecord(t *testing.T) {
	s := newDirectoryStore(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t, "millrace.tier.upload.ms", "3600000"))
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, "remote.storage.enable", "true", "local.retention.bytes", "1", "internal.segment.bytes", "100")
	for i := range 4 {
		testcluster.ProduceN(t, c, "t", i, 1)
	}
	offloaded(t, "t", 0, 3, b)
	for timestamp, want := range map[int64]int64{-4: 3, -5: 2, -6: 3} {
		if r := offsetAt(t, c, "t", timestamp, 60_000); r.ErrorCode != 0 || r.Offset != want {
			t.Errorf("timestamp %d: %+v, want offset %d", timestamp, r, want)
		}
	}
}

func TestTieringIsPausedSwitchedOffAndOnAgain(t *testing.T) {
	s := newDirectoryStore(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t))
	c := testcluster.Client(t, b)
	set := func(settings map[string]string) {
		testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeTopic, "t", settings, 0)
	}
	on := map[string]string{"remote.storage.enable": "true", "remote.log.copy.disable": "false", "local.retention.bytes": "0"}
	testcluster.CreateTopic(t, c, "t", 1)
	testcluster.ProduceN(t, c, "t", 0, 10)
	set(on)
	offloaded(t, "t", 0, 10, b)
	set(map[string]string{"remote.log.copy.disable": "true", "local.retention.bytes": "-2"})
	testcluster.ProduceN(t, c, "t", 10, 10)
	consumeRange(t, b, "t", 0, 20)
	set(map[string]string{"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
	awaitLogStart(t, b, "t", 10)
	consumeRange(t, b, "t", 10, 20)
	set(on)
	offload(t, c, "t", 20, 10, b)
	consumeRange(t, b, "t", 10, 30)
}

func TestTieredTopicGetsMorePartitions(t *testing.T) {
	s := newDirectoryStore(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t))
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, tieredSettings()...)
	offload(t, c, "t", 0, 5, b)
	if r, err := kadm.NewClient(c).UpdatePartitions(testcluster.Context(t), 3, "t"); err != nil || r.Error() != nil {
		t.Fatal(r, err)
	}
	manual := testcluster.Client(t, b, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for partition := int32(1); partition < 3; partition++ {
		if err := manual.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "t", Partition: partition}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		offloaded(t, "t", partition, 1, b)
	}
	if n := len(testcluster.ConsumeN(t, testcluster.Client(t, b, kgo.ConsumeTopics("t")), 7)); n != 7 {
		t.Errorf("%d records", n)
	}
}

func TestTieredReplicaMovesToAnotherDisk(t *testing.T) {
	s := newDirectoryStore(t)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t), func(o *broker.Options) { o.MoreDirs = []string{t.TempDir()} })
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, tieredSettings()...)
	offload(t, c, "t", 0, 10, b)
	before := b.Partitions.Get("t", 0).Log()
	other := b.Dirs.List()[1-slices.Index(b.Dirs.List(), b.Dirs.DirOf(before))]
	req := kmsg.NewPtrAlterReplicaLogDirsRequest()
	req.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{Dir: other.Path(), Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: "t", Partitions: []int32{0}}}}}
	testcluster.WantCode(t, "move", testcluster.Ask(t, c, req).Topics[0].Partitions[0].ErrorCode, nil)
	eventually.True(t, "the replica has moved", func() bool { return b.Partitions.Get("t", 0).Log() != before })
	if log := b.Partitions.Get("t", 0).Log(); log.LocalStart() != 10 || len(log.Producers()) != 1 {
		t.Errorf("local start %d, producers %v", log.LocalStart(), log.Producers())
	}
	offload(t, c, "t", 10, 10, b)
	consumeRange(t, b, "t", 0, 20)
}

func TestTieredRecordsGiveWayOnAFullDisk(t *testing.T) {
	s := newDirectoryStore(t)
	var free atomic.Int64
	free.Store(50 << 30)
	b, _ := testcluster.StartBroker(t, t.TempDir(), s.use(t), func(o *broker.Options) {
		o.Hooks.Engine = func(o *engine.Options) { o.FS = testcluster.LimitedDisk{FS: o.FS, Free: &free} }
	})
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "t", 1, "remote.storage.enable", "true", "segment.ms", "1")
	testcluster.ProduceN(t, c, "t", 0, 100)
	p := b.Partitions.Get("t", 0)
	eventually.True(t, "the records are uploaded", func() bool { return p.Stored().End == 100 })
	if b.Dirs.Home().ApplyRetention(); p.Log().LocalStart() != 0 {
		t.Fatal("records were dropped from a disk with room")
	}
	free.Store(200 << 20)
	offloaded(t, "t", 0, 100, b)
	consumeRange(t, b, "t", 0, 100)
	free.Store(50 << 30)
	testcluster.ProduceN(t, c, "t", 100, 1)
}

// placed returns the request for a tiered topic with one partition on these brokers.
func placed(topic string, replicas ...int32) kmsg.CreateTopicsRequestTopic {
	req := testcluster.NewTopic(topic, -1, -1, tieredSettings()...)
	req.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	return req
}

func TestTieredPartitionIsReassignedWithoutItsHistory(t *testing.T) {
	s := newDirectoryStore(t)
	f := s.startFleet(t)
	f.Create(1, placed("t", 1))
	c := f.Client(1)
	offload(t, c, "t", 0, 1000, f.Broker(1))
	testcluster.AlterResource(t, c, kmsg.ConfigResourceTypeTopic, "t", map[string]string{"local.retention.bytes": "-2"}, 0)
	f.Agree(1, 2, 3)
	testcluster.ProduceN(t, c, "t", 1000, 10)
	eventually.True(t, "all is uploaded", func() bool { return f.Broker(1).Partitions.Get("t", 0).Stored().End == 1010 })

	s.unreadable.Store(true)
	testcluster.WantCode(t, "reassign", testcluster.Ask(t, c, testcluster.ReassignRequest("t", []int32{2, 3}, true)).Topics[0].Partitions[0].ErrorCode, nil)
	eventually.True(t, "the followers ask for the seed", func() bool { return s.refused.Load() > 1 })
	testcluster.ProduceN(t, c, "t", 1010, 10)
	s.unreadable.Store(false)
	eventually.True(t, "the first broker has no replica", func() bool { return f.Broker(1).Partitions.Get("t", 0) == nil })
	for _, id := range []int32{2, 3} {
		if log := f.Broker(id).Partitions.Get("t", 0).Log(); log.LogStartOffset() != 0 || log.LocalStart() != 1000 || len(log.Producers()) != 1 {
			t.Errorf("broker %d: log start %d, local start %d, producers %v", id, log.LogStartOffset(), log.LocalStart(), log.Producers())
		}
	}
	testcluster.ProduceN(t, c, "t", 1020, 10)
	consumeRange(t, f.Broker(2), "t", 0, 1030)
}

func TestTieredPartitionSurvivesLeaderChanges(t *testing.T) {
	s := newDirectoryStore(t)
	f := s.startFleet(t)
	f.Create(1, placed("t", 1, 2, 3))
	c := f.Client(2)
	offload(t, c, "t", 0, 20, f.Broker(1), f.Broker(2), f.Broker(3))
	follower := testcluster.FetchRequest(11, "t", 0)
	follower.MaxWaitMillis = 60_000
	if r := testcluster.Dial(t, f.Broker(3)).Fetch(follower, time.Minute).Topics[0].Partitions[0]; r.ErrorCode != 0 || len(r.RecordBatches) == 0 {
		t.Errorf("a fetch from a follower: %+v", r)
	}

	f.StopNode(1)
	offload(t, c, "t", 20, 20, f.Broker(2), f.Broker(3))
	trim(t, c, "t", 5)
	awaitLogStart(t, f.Broker(3), "t", 5)
	f.Start(s.use(t), 1) // far behind
	eventually.True(t, "the first broker is in sync", func() bool { return len(f.Broker(2).Meta.Image().Partition("t", 0).ISR) == 3 })
	testcluster.Ask(t, c, testcluster.ElectRequest(0, "t"))
	eventually.True(t, "the first broker leads", func() bool { return f.Broker(1).Partitions.Get("t", 0).CheckLatest() == nil })
	offload(t, c, "t", 40, 20, f.Broker(1), f.Broker(2), f.Broker(3))
	consumeRange(t, f.Broker(1), "t", 5, 60)
}
