package heal_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"millrace/broker"
	"millrace/broker/cluster/membership"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestThreeReplicasWithDamageInThreePlacesHeal(t *testing.T) {
	t.Parallel()
	f := stoppedCluster(t, 1, 2, 3)
	for id, at := range map[int32]int{1: inValue, 2: inOffset, 3: inEpoch} {
		flip(t, f.Nodes[id].Dir, int(id), at)
	}
	f.Start(eager, 1, 2, 3)
	v := must.Get(f.Broker(2).StartVerification(t.Context(), membership.VerifyRequest{Topics: []string{"t"}}))
	eventually.NoError(t, "the check ends", func() error {
		for _, n := range f.Broker(3).Verification(t.Context(), v.ID, []int32{1, 2, 3}).Nodes {
			if !n.Done || n.Error != "" || n.Left != nil || n.ReadBytes == 0 {
				return fmt.Errorf("%+v", n)
			}
		}
		return nil
	})
	awaitWhole(t, f)
	consumeAll(t, f.Broker(1))

	f.StopNode(3)
	if v = must.Get(f.Broker(2).StartVerification(t.Context(), membership.VerifyRequest{})); v.Nodes[2].Error == "" {
		t.Errorf("a stopped node counts as checked: %+v", v)
	}
}

func TestCatchUpGoesOnAfterHealing(t *testing.T) {
	t.Parallel()
	f := stoppedCluster(t, 1, 2)
	flip(t, f.Nodes[1].Dir, 3, inOffset)
	flip(t, f.Nodes[2].Dir, 9, inValue)
	f.Start(eager, 1, 2, 3)
	testcluster.Ask(t, f.Client(1), testcluster.ReassignRequest("t", []int32{1, 2, 3}, true))
	eventually.True(t, "the new replica is in sync", func() bool { return len(stateOf(f).ISR) == 3 })
	for id := range f.Nodes {
		must.OK(t, f.Broker(id).Healer.Check(t.Context()))
	}
	if awaitWhole(t, f); f.Broker(3).Healer.Totals().Found > 0 {
		t.Error("the damage has spread")
	}
}

func TestCoordinatorLoadsAfterHealing(t *testing.T) {
	t.Parallel()
	one := small(t, "offsets.topic.num.partitions", "1")
	f := testcluster.StartThree(t, one)
	f.Create(1, testcluster.TopicOn("t", 1))
	c, group := f.Client(1), strings.Repeat("g", 2000)
	for offset := range int64(10) {
		testcluster.CommitOffset(t, c, group, "t", 0, offset)
	}
	f.StopAll()
	for id, n := range f.Nodes {
		flipIn(t, firstSegment(n.Dir, "__consumer_offsets"), int(id), inValue)
	}
	f.Start(one, 1, 2, 3)
	admin := kadm.NewClient(f.Client(1))
	eventually.True(t, "the group has its offset", func() bool {
		got, err := admin.FetchOffsets(t.Context(), group)
		return err == nil && got["t"][0].At == 9
	})
}

func TestBatchLargerThanACallHeals(t *testing.T) {
	t.Parallel()
	large := testcluster.With(t, "message.max.bytes", "10000000")
	f := testcluster.New(t, 1, 2)
	f.Start(func(o *broker.Options) { testcluster.Bootstrap(o); large(o) }, 1, 2)
	f.Create(1, testcluster.TopicOn("t", 1, 2))
	c := f.Client(1, kgo.ProducerBatchMaxBytes(10_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	must.OK(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 9<<20)}).FirstErr())
	f.StopAll()
	flip(t, f.Nodes[2].Dir, 0, inValue)
	f.Start(func(o *broker.Options) { eager(o); large(o) }, 1, 2)
	must.OK(t, f.Broker(2).Healer.Check(t.Context()))
	eventually.True(t, "the batch is healed", func() bool { return f.Broker(2).Healer.Totals().Healed == 1 })
	awaitWhole(t, f)
}

// noNewSegments is a file system that can refuse new files of t.
type noNewSegments struct {
	disk.FS
	refuses *atomic.Bool
}

func (d noNewSegments) OpenFile(name string, flag int, perm fs.FileMode) (disk.File, error) {
	if _, err := d.Stat(name); err != nil && d.refuses.Load() && strings.Contains(name, "/t-0.") && strings.Contains(name, ".log") {
		return nil, syscall.ENOSPC
	}
	return d.FS.OpenFile(name, flag, perm)
}

// Statfs reports an empty disk. The real figures would make this node look fuller than the others, because disk.Withheld does not see
// through a wrapper, and replicas would then be placed by the state of the machine.
func (noNewSegments) Statfs(string) (free, total int64, err error) { return 100 << 30, 100 << 30, nil }

func TestLeaderThatCannotHealHandsOverAndStaysInSync(t *testing.T) {
	t.Parallel()
	f, refuses := stoppedCluster(t, 1, 2, 3), new(atomic.Bool)
	flip(t, f.Nodes[1].Dir, 0, inOffset)
	f.Start(func(o *broker.Options) {
		if eager(o); o.NodeID == 1 {
			o.Hooks.Engine = func(e *engine.Options) { e.FS = noNewSegments{e.FS, refuses} }
		}
	}, 1, 2, 3)
	awaitInSync(t, f)
	epoch := stateOf(f).LeaderEpoch
	refuses.Store(true)
	consumeAll(t, f.Broker(1))
	awaitStuck(t, f.Broker(1)) // the controller has had many scans by then
	if p := stateOf(f); p.Leader == 1 || p.LeaderEpoch != epoch+1 || len(p.ISR) != 3 {
		t.Errorf("after epoch %d: %+v", epoch, p)
	}
	refuses.Store(false)
	must.Get(f.Broker(1).StartVerification(t.Context(), membership.VerifyRequest{}))
	awaitWhole(t, f)
}

func TestLeadStaysIfAllAreDamaged(t *testing.T) {
	t.Parallel()
	must.OK(t, damageAll(t))
}

func damageAll(t *testing.T) error {
	f := stoppedCluster(t, 1, 2)
	flip(t, f.Nodes[1].Dir, 3, inValue)
	flip(t, f.Nodes[2].Dir, 3, inValue)
	f.Start(eager, 1, 2, 3)
	awaitInSync(t, f)
	epoch := stateOf(f).LeaderEpoch
	must.OK(t, f.Broker(1).Healer.Check(t.Context()))
	awaitStuck(t, f.Broker(1))
	awaitStuck(t, f.Broker(2))
	if p := stateOf(f); p.LeaderEpoch != epoch || len(p.ISR) != 2 {
		return fmt.Errorf("after epoch %d: %+v", epoch, p)
	}
	produce(t, f.Broker(1), testcluster.Batch(10))
	return nil
}

func awaitRebuilt(t *testing.T, b *testcluster.Broker) {
	t.Helper()
	eventually.NoError(t, "the replica is rebuilt", func() error {
		if b.Healer.Totals().Rebuilt == 0 {
			return fmt.Errorf("%+v, %+v", b.Healer.Totals(), b.Healer.Findings())
		}
		return nil
	})
}

// quarantine opens a stopped node's directory as a version without healing does, which quarantines a log that lacks its active segment.
func quarantine(t *testing.T, f *testcluster.Cluster, id int32) {
	e := must.Get(engine.Open(engine.Options{
		Dir: f.Nodes[id].Dir, NodeID: id, Shards: 1, WALBytes: 16 << 20, WALFileBytes: 4 << 20, CommitBytesMax: 512 << 10, Warn: t.Logf,
	}))
	must.OK(t, e.Close(t.Context()))
}

func TestUnusableReplicaIsRebuilt(t *testing.T) {
	t.Parallel()
	f := stoppedCluster(t, 1, 2, 3)
	loseFolder := func(id int32) { must.OK(t, os.RemoveAll(filepath.Dir(firstSegment(f.Nodes[id].Dir, "t")))) }
	loseFolder(2)
	quarantine(t, f, 2)
	f.Start(eager, 1, 2, 3)
	awaitRebuilt(t, f.Broker(2))
	awaitWhole(t, f)

	loseFolder(1) // of the running leader, which heals it in place
	eventually.True(t, "the segment is back", func() bool { return f.Broker(1).Healer.Totals().Healed > 0 })
	awaitWhole(t, f)

	must.OK(t, f.Broker(3).Partitions.Get("t", 0).Log().BeginEpoch(1<<16))
	awaitRebuilt(t, f.Broker(3))
	awaitWhole(t, f)
	consumeAll(t, f.Broker(1))
}

func TestRebuildWaitsUntilTheLeaderIsWhole(t *testing.T) {
	t.Parallel()
	must.OK(t, rebuildUnderDamagedLeader(t))
}

// rebuildUnderDamagedLeader has a quarantined follower with the only intact copy of a batch.
func rebuildUnderDamagedLeader(t *testing.T) error {
	f := stoppedCluster(t, 1, 2)
	flip(t, f.Nodes[1].Dir, 3, inValue)
	must.OK(t, os.Truncate(firstSegment(f.Nodes[2].Dir, "t"), 50_000))
	quarantine(t, f, 2)
	f.Start(eager, 1, 2, 3)
	awaitRebuilt(t, f.Broker(2))
	if _, err := contentOf(f.Broker(1)); err != nil {
		return fmt.Errorf("the last intact copy was given up: %w", err)
	}
	awaitWhole(t, f)
	consumeAll(t, f.Broker(1))
	return nil
}

func TestCompactedReplicaThatDiffersIsRebuilt(t *testing.T) {
	t.Parallel()
	f := compactedDifferently(t)
	must.OK(t, f.Broker(2).Healer.Check(t.Context()))
	awaitRebuilt(t, f.Broker(2))
	awaitWhole(t, f)
}

// The leader, node 3, has only copied the gaps that node 1 has made.
func TestOnceCompactedReplicaThatDiffersIsRebuilt(t *testing.T) {
	t.Parallel()
	f := compactedDifferently(t)
	awaitInSync(t, f)
	testcluster.AlterResource(t, f.Client(1), kmsg.ConfigResourceTypeTopic, "t", map[string]string{"cleanup.policy": "delete"}, 0)
	testcluster.Ask(t, f.Client(1), testcluster.ReassignRequest("t", []int32{3, 1, 2}, true))
	eventually.True(t, "node 3 leads", func() bool { return f.Broker(2).Meta.Image().Partition("t", 0).Leader == 3 })
	must.OK(t, f.Broker(2).Healer.Check(t.Context()))
	awaitRebuilt(t, f.Broker(2))
	want := must.Get(contentOf(f.Broker(3)))
	eventually.True(t, "node 2 has the leader's records", func() bool {
		got, err := contentOf(f.Broker(2))
		return err == nil && bytes.Equal(got, want) && len(stateOf(f).ISR) == 3
	})
}

// compactedDifferently returns a cluster in which node 2 does not compact, and has lost a batch that node 1 has removed.
func compactedDifferently(t *testing.T) *testcluster.Cluster {
	options := func(o *broker.Options) {
		eager(o)
		small(t, "log.cleaner.backoff.ms", map[bool]string{true: "3600000", false: "20"}[o.NodeID == 2])(o)
	}
	f := testcluster.StartThree(t, options)
	f.Create(1, testcluster.Configured(testcluster.TopicOn("t", 1, 2),
		"cleanup.policy", "compact", "segment.bytes", "1048576", "min.cleanable.dirty.ratio", "0.01"))
	c := f.Client(1, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	for range 16 {
		must.OK(t, c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte("k"), Value: make([]byte, 100_000)}).FirstErr())
	}
	f.StopAll()
	flip(t, f.Nodes[2].Dir, 3, inValue)
	f.Start(options, 1, 2, 3)
	eventually.True(t, "node 1 has compacted", func() bool { return f.Broker(1).Partitions.Get("t", 0).Log().SizeBytes() < 1_000_000 })
	return f
}

// The leader has a gap in its offsets, as version 0.4.0 could copy one. The test writes both logs itself.
func TestRebuildKeepsRecordsThatTheLeaderLacks(t *testing.T) {
	t.Parallel()
	f := testcluster.StartThree(t)
	f.Create(1, testcluster.TopicOn("t", 1, 2))
	produce(t, f.Broker(1), testcluster.Batch(10))
	f.Broker(2).Partitions.Get("t", 0).Withdraw(true)
	for id, offsets := range map[int32][]int64{1: {2}, 2: {1, 2}} {
		p := f.Broker(id).Partitions.Get("t", 0)
		for _, offset := range offsets {
			build := batch.NewBuilder(offset, stateOf(f).LeaderEpoch)
			build.Append(time.Now().UnixMilli(), nil, nil, nil)
			must.OK(t, p.Log().AppendAt(p.Log().AppendedEnd(), build.Build(), 1))
		}
	}
	must.OK(t, f.Broker(2).Partitions.Get("t", 0).Log().BeginEpoch(1<<16))
	awaitStuck(t, f.Broker(2))
	if d := f.Broker(2).Healer.Findings()[0]; !strings.Contains(d.Stuck, "lacks the offsets 1 to 1") || d.To != 3 {
		t.Errorf("%+v", d)
	}
}

func TestUploadGoesOnAfterHealing(t *testing.T) {
	t.Parallel()
	f := stoppedCluster(t, 1, 2)
	flip(t, f.Nodes[1].Dir, 3, inOffset)
	flip(t, f.Nodes[2].Dir, 9, inValue)
	f.Start(testcluster.WithTier(t, t.TempDir()), 1, 2, 3)
	testcluster.AlterResource(t, f.Client(1), kmsg.ConfigResourceTypeTopic, "t", map[string]string{"remote.storage.enable": "true"}, 0)
	eventually.True(t, "all is uploaded", func() bool { return f.Broker(1).Partitions.Get("t", 0).Stored().End == records })
	if f.Broker(1).Healer.Totals().Found+f.Broker(2).Healer.Totals().Found == 0 {
		t.Error("the upload has not noticed the damage")
	}
}
