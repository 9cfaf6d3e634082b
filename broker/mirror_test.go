package broker

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"millrace/broker/health"
	"millrace/broker/mirror"
	mirrorapi "millrace/broker/mirror/api"
	"millrace/broker/mirror/copier"
	"millrace/engine/batch"
	"millrace/raft"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMirrorCopiesOffsetsTransactionsAndSettings(t *testing.T) {
	r := newMirrorPair(t)
	src := client(t, r.source)
	mustCreate(t, src, "t", 1, "retention.ms", "3600000", "flush.messages", "1000", "max.message.bytes", "20000000")
	mustCreate(t, src, "empty", 1)
	produceN(t, src, "empty", 0, 7)
	r.trimSource("empty", 7)
	produceN(t, src, "t", 0, 10)
	r.trimSource("t", 3)
	r.transact("x", "t", "aborted", new(kgo.TryAbort))
	r.transact("x", "t", "committed", new(kgo.TryCommit))
	large := client(t, r.source, kgo.ProducerBatchMaxBytes(20_000_000), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err := large.ProduceSync(testContext(t), &kgo.Record{Topic: "t", Value: bytes.Repeat([]byte("x"), 12<<20)}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if got := r.start(mirrorapi.Start{}); !slices.Equal(got.Topics, []string{"empty", "t"}) || len(got.Problems) > 0 {
		t.Fatalf("%+v", got)
	}
	r.awaitEqual("t", 0)
	eventually(t, "the start of the empty topic", func() bool { return r.here.partitions.Get("empty", 0).Log().LogStartOffset() == 7 })
	got := consumeN(t, client(t, r.here, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted())), 9)
	if got[0].Offset != 3 || got[7].Offset != 12 || string(got[7].Value) != "committed" {
		t.Errorf("read %d first, and %q at %d", got[0].Offset, got[7].Value, got[7].Offset)
	}
	if c := r.here.meta.Image().TopicConfig("t"); len(c) != 2 || c["retention.ms"] != "3600000" || r.here.partitions.Get("t", 0).Log().Config().RetentionMillis != -1 {
		t.Errorf("settings %v", c)
	}

	ask(t, src, &kmsg.CreatePartitionsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}}})
	produceN(t, src, "later", 0, 5)
	r.awaitEqual("t", 1)
	r.awaitEqual("later", 0)

	c := client(t, r.here)
	if err := c.ProduceSync(testContext(t), &kgo.Record{Topic: "later"}).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a write without forwarding: %v", err)
	}
	trim := &kmsg.DeleteRecordsRequest{TimeoutMillis: 5000, Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "later", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}}
	wantCode(t, "DeleteRecords", ask(t, c, trim).Topics[0].Partitions[0].ErrorCode, kerr.PolicyViolation)
	early := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("early")}}}
	wantCode(t, "a first use", ask(t, c, early).Topics[0].ErrorCode, kerr.UnknownTopicOrPartition)
}

func TestMirrorMakesAReaderBeyondItsEndWait(t *testing.T) {
	r := newMirrorPair(t)
	src := client(t, r.source)
	produceN(t, src, "t", 0, 10)
	r.start(mirrorapi.Start{})
	r.awaitEqual("t", 0)
	at := map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(15).WithEpoch(0)}}
	c := client(t, r.here, kgo.ConsumePartitions(at), kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.FetchMaxWait(20*time.Millisecond))
	eventually(t, "fetches beyond the end", func() bool { return r.here.requests[kmsg.Fetch].Load() >= 2 })
	produceN(t, src, "t", 10, 10)
	if got := consumeN(t, c, 5); got[0].Offset != 15 {
		t.Errorf("read from %d", got[0].Offset)
	}
}

func TestMirrorForwardsAcrossTheSwitch(t *testing.T) {
	r := newMirrorPair(t)
	old := client(t, r.here)
	produceN(t, old, "own", 0, 1)
	src := client(t, r.source)
	produceN(t, src, "t", 0, 10)
	r.start(mirrorapi.Start{Forward: new(true)})
	r.awaitEqual("t", 0)
	if err := old.ProduceSync(testContext(t), &kgo.Record{Topic: "t"}).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("a producer id from before the mirror: %v", err)
	}
	acked, stop := produceSteadily(t, client(t, r.here, quickProducer...), "t", 10)
	eventually(t, "forwarded records", func() bool { return acked.Load() > 100 })
	if s := r.status().Topics[0]; s.Forwarded != 1 || s.Writers != 0 {
		t.Errorf("%+v", s)
	}
	r.do(mirrorapi.Request{Promote: &mirrorapi.Promote{}})
	switched := acked.Load()
	eventually(t, "records after the switch", func() bool { return acked.Load() > switched+100 })
	consumeAll(t, client(t, r.here, kgo.ConsumeTopics("t")), stop())
	if s := r.status().Topics[0]; s.State != mirrorapi.Switched || s.Details[0].SwitchOffset != r.source.partitions.Get("t", 0).HighWatermark() {
		t.Errorf("%+v", s)
	}
	if r.here.partitions.Get("t", 0).Log().Config().RetentionMillis == -1 || !r.do(mirrorapi.Request{Promote: &mirrorapi.Promote{}}).Promoted.Already {
		t.Error("the topic is not an ordinary one")
	}
	produceN(t, src, "t", 0, 1)
	r.awaitProblem("from beyond the switch")
	r.do(mirrorapi.Request{Stop: &mirrorapi.Stop{}})
	if _, err := r.try(mirrorapi.Request{Status: &mirrorapi.Inquiry{}}); err == nil {
		t.Error("the mirror is kept")
	}
}

// quickProducer keeps few records in flight, and retries soon.
var quickProducer = []kgo.Opt{
	kgo.MaxBufferedRecords(20), kgo.ProducerLinger(0), kgo.MetadataMinAge(20 * time.Millisecond),
	kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
}

func TestMirrorForcedSwitchSaysWhatIsLost(t *testing.T) {
	r := newMirrorRig(t)
	dir := t.TempDir()
	var stop func()
	r.here, stop = startBroker(t, dir, r.options, func(o *Options) { o.mirrors = nil })
	produceN(t, client(t, r.source), "t", 0, 10)
	r.transact("x", "t", "open", nil)
	r.start(mirrorapi.Start{})
	r.awaitEqual("t", 0)
	r.stopSource()
	r.awaitProblem("Nothing is copied")
	got := r.do(mirrorapi.Request{Promote: &mirrorapi.Promote{AcceptLoss: true}}).Promoted
	if l := got.Losses[0]; l.From != 11 || l.To != 11 || l.Aborted != 1 || l.SwitchOffset != 11+copier.ForcedGap {
		t.Errorf("%+v", got)
	}
	produceN(t, client(t, r.here), "t", 10, 1)
	stop()
	r.here, _ = startBroker(t, dir, r.options)
	read := consumeN(t, client(t, r.here, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted())), 11)
	if last := read[10]; string(last.Value) != "value 10" || last.Offset != 12+copier.ForcedGap {
		t.Errorf("%q at %d", last.Value, last.Offset)
	}
}

// loseAtSource makes the source lose what write adds to it. The mirror gets these records first.
func (r *mirrorRig) loseAtSource(write func()) {
	r.stopSource()
	saved := r.t.TempDir()
	if err := os.CopyFS(saved, os.DirFS(r.sourceDir)); err != nil {
		r.t.Fatal(err)
	}
	r.startSource()
	write()
	r.takeDown()
	r.stopSource()
	r.sourceDir = saved
	r.startSource() // in the leader epoch of the lost records
	r.stopSource()
	r.startSource()
}

func TestMirrorOnAClusterDropsRecordsOnlyWhenTold(t *testing.T) {
	r, f := newMirrorRig(t), newFleet(t, 1, 2, 3)
	f.start(func(o *Options) { bootstrap(o); r.options(o) }, 1, 2, 3)
	all := []*Broker{f.b(1), f.b(2), f.b(3)}
	r.here = f.b(2)
	produceN(t, client(t, r.source), "t", 0, 10)
	produceN(t, client(t, r.source), "other", 0, 1)
	r.start(mirrorapi.Start{})
	r.loseAtSource(func() {
		produceN(t, client(t, r.source), "t", 10, 5)
		r.awaitEqual("t", 0, all...)
	})
	produceN(t, client(t, r.source), "t", 10, 20)
	produceN(t, client(t, r.source), "other", 1, 1)
	r.down.Store(false)
	r.awaitProblem("t-0 is stopped: the source lost records 10 to 14")
	r.awaitEqual("other", 0, all...)
	status, err := f.b(1).Operator().Status(testContext(t))
	if lines := health.Problems(&status, time.Now()); err != nil || !strings.Contains(strings.Join(lines, "\n"), "--topics t --accept-loss") {
		t.Errorf("problems of the cluster: %q, %v", lines, err)
	}
	if _, err := r.try(mirrorapi.Request{Promote: &mirrorapi.Promote{}}); err == nil || r.here.partitions.Get("t", 0).HighWatermark() != 15 {
		t.Fatalf("the stopped partition was switched or cut: %v", err)
	}
	if got := r.start(mirrorapi.Start{Topics: []string{"t"}, AcceptLoss: true}); len(got.Accepted) != 1 {
		t.Errorf("%+v", got)
	}
	r.awaitEqual("t", 0, all...)
}

func TestMirrorSwitchOutlivesALeader(t *testing.T) {
	r, f := newMirrorRig(t), newFleet(t, 1, 2, 3)
	f.start(func(o *Options) { bootstrap(o); r.options(o) }, 1, 2, 3)
	r.here = f.b(1)
	produceN(t, client(t, r.source), "t", 0, 10)
	r.start(mirrorapi.Start{Forward: new(true)})
	leader := r.here.meta.Image().Partition("t", 0).Leader
	r.here = f.b(leader%3 + 1)
	acked, stop := produceSteadily(t, client(t, r.here, quickProducer...), "t", 10)
	eventually(t, "forwarded records", func() bool { return acked.Load() > 100 })
	asked, stopped := make(chan struct{}), make(chan struct{})
	var once sync.Once
	leaders := f.b(leader).meta // its image may be ahead of the others
	r.before.Store(new(func(req kmsg.Request) {
		if req.Key() == int16(kmsg.OffsetForLeaderEpoch) && leaders.Image().Topic("t").Mirror.State == raft.MirrorClosing {
			once.Do(func() {
				close(asked)
				eventually(t, "a new leader", func() bool { return r.here.meta.Image().Partition("t", 0).Leader != leader })
			})
		}
	}))
	go func() {
		<-asked
		f.stopNode(leader)
		close(stopped)
	}()
	_, err := r.try(mirrorapi.Request{Promote: &mirrorapi.Promote{}})
	select {
	case <-stopped:
	case <-testContext(t).Done():
		t.Fatalf("the leader was not stopped during the switch: %v", err)
	}
	if err != nil { // the node was needed for the last copy of the groups
		t.Log(err)
		r.do(mirrorapi.Request{Promote: &mirrorapi.Promote{}})
	}
	switched := acked.Load()
	eventually(t, "records after the switch", func() bool { return acked.Load() > switched+100 })
	consumeAll(t, client(t, r.here, kgo.ConsumeTopics("t")), stop())
}

func TestMirrorKeepsATopicThatTheSourceCreatesAgain(t *testing.T) {
	r := newMirrorPair(t)
	produceN(t, client(t, r.source), "t", 0, 10)
	r.start(mirrorapi.Start{})
	r.awaitEqual("t", 0)
	if err := r.source.view.Propose(testContext(t), raft.DeleteTopics{IDs: []raft.UUID{r.source.meta.Image().Topic("t").ID}}); err != nil {
		t.Fatal(err)
	}
	r.awaitProblem("deleted at the source, and stays here")
	produceN(t, client(t, r.source), "t", 0, 30)
	r.awaitProblem("created again")
	if hw := r.here.partitions.Get("t", 0).HighWatermark(); hw != 10 {
		t.Errorf("the old topic ends at %d", hw)
	}
	r.start(mirrorapi.Start{AcceptLoss: true})
	r.awaitEqual("t", 0)
}

func TestMirrorBeginsAnewIfTheSourceDeletesAMarker(t *testing.T) {
	r := newMirrorPair(t)
	src := client(t, r.source)
	produceN(t, src, "t", 0, 10)
	r.transact("x", "t", "open", nil)
	r.start(mirrorapi.Start{})
	r.awaitEqual("t", 0)
	r.takeDown()
	r.transact("x", "t", "next", new(kgo.TryCommit))
	eventually(t, "the markers", func() bool { return r.source.partitions.Get("t", 0).LastStableOffset() == 14 })
	r.trimSource("t", 14)
	produceN(t, src, "t", 14, 3)
	r.down.Store(false)
	r.awaitEqual("t", 0)
	if missed := r.here.mirrors.Stats().MissedOffsets; missed != 3 {
		t.Errorf("%d offsets are reported", missed)
	}
	r.awaitProblem("deleted offsets 11 to 13")
}

func TestMirrorSinceStaysBelowTheOffsetsOfGroups(t *testing.T) {
	r := newMirrorPair(t)
	src := client(t, r.source)
	for _, topic := range []string{"read", "unread"} {
		for i := range 5 {
			if err := src.ProduceSync(testContext(t), &kgo.Record{Topic: topic, Timestamp: time.Now().Add(time.Duration(i-5) * time.Hour)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group, commit.Topics = "g", []kmsg.OffsetCommitRequestTopic{{Topic: "read", TopicID: r.source.meta.Image().Topic("read").ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}}}
	eventually(t, "a commit", func() bool {
		resp, err := commit.RequestWith(testContext(t), src)
		return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
	})
	r.start(mirrorapi.Start{SinceMillis: new(time.Now().Add(-150 * time.Minute).UnixMilli())})
	for topic, start := range map[string]int64{"read": 1, "unread": 3} {
		eventually(t, "the start of "+topic, func() bool {
			p := r.here.partitions.Get(topic, 0)
			return p.Log().LogStartOffset() == start && p.HighWatermark() == 5
		})
	}
}

// compactResponses makes the source seem to have compacted long ago: each fetched batch keeps its last record, a tombstone.
func (r *mirrorRig) compactResponses() {
	r.after.Store(new(func(resp *kmsg.FetchResponse) {
		for _, topic := range resp.Topics {
			for i := range topic.Partitions {
				var out []byte
				for raw := topic.Partitions[i].RecordBatches; len(raw) > 0; {
					h, _ := batch.ParseHeader(raw)
					keep := func(r *batch.Record) bool { return r.OffsetDelta == h.LastOffsetDelta }
					out, _, _ = batch.Filter(out, raw[:h.Size()], batch.FilterOptions{Keep: keep, DeleteHorizonMillis: 1000, MaxUncompressed: batch.NoLimit})
					raw = raw[h.Size():]
				}
				topic.Partitions[i].RecordBatches = out
			}
		}
	}))
}

func TestMirrorTakesCompactedBatchesOnlyWhileItIsNear(t *testing.T) {
	r, f := newMirrorRig(t), newFleet(t, 1, 2, 3)
	f.start(func(o *Options) { bootstrap(o); r.options(o) }, 1, 2, 3)
	r.here = f.b(1)
	src := client(t, r.source, kgo.ManualFlushing())
	mustCreate(t, src, "near", 1, "cleanup.policy", "compact")
	mustCreate(t, src, "far", 1, "cleanup.policy", "compact", "delete.retention.ms", "300")
	write := func(topic string, end int64) {
		src.Produce(t.Context(), &kgo.Record{Topic: topic, Key: []byte("k"), Value: []byte("v")}, nil)
		src.Produce(t.Context(), &kgo.Record{Topic: topic, Key: []byte("k")}, nil)
		if err := src.Flush(testContext(t)); err != nil {
			t.Fatal(err)
		}
		for id := range f.nodes {
			eventually(t, "the copy of "+topic, func() bool { return f.b(id).partitions.Get(topic, 0).HighWatermark() == end })
		}
	}
	r.compactResponses()
	r.start(mirrorapi.Start{})
	f.agree(1, 2, 3)
	for id := range f.nodes {
		eventually(t, "the replicas", func() bool {
			return f.b(id).partitions.Get("near", 0) != nil && f.b(id).partitions.Get("far", 0) != nil
		})
	}
	write("far", 2)
	write("near", 2)
	write("near", 4)
	if p := r.here.meta.Image().Partition("near", 0); p.PartitionEpoch != 0 {
		t.Errorf("a follower took the source's compaction for its leader's: %+v", p)
	}
	r.takeDown()
	write("far", 2)
	eventually(t, "a delay", func() bool { return r.status().Topics[0].BehindMillis > 300 })
	r.down.Store(false)
	r.awaitProblem("far-0 is stopped: the source compacted offsets 2 to 3")
	r.start(mirrorapi.Start{AcceptLoss: true})
	write("far", 6)
}

func TestMirrorReopensTopicsWhoseSwitchWasLeft(t *testing.T) {
	r := newMirrorRig(t)
	r.here, _ = startBroker(t, t.TempDir(), r.options, func(o *Options) {
		rig := o.mirrors
		o.mirrors = func(m *mirror.Options) { rig(m); m.Timing.Reopen = 100 * time.Millisecond }
	})
	src := client(t, r.source)
	produceN(t, src, "t", 0, 10)
	r.start(mirrorapi.Start{})
	closing := raft.SwitchMirrorTopics{IDs: []raft.UUID{r.here.meta.Image().Topic("t").ID}, To: raft.MirrorClosing, Attempt: 1}
	if err := r.here.view.Propose(testContext(t), closing); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the end of the switch", func() bool { return r.status().Topics[0].State == mirrorapi.Copying })
	produceN(t, src, "t", 10, 10)
	r.awaitEqual("t", 0)
}

func TestMirrorSwitchWaitsForTransactionsAndWriters(t *testing.T) {
	r := newMirrorRig(t)
	r.here, _ = startBroker(t, t.TempDir(), r.options, func(o *Options) {
		rig := o.mirrors
		o.mirrors = func(m *mirror.Options) { rig(m); m.Timing.Ready, m.Timing.Quiet = time.Millisecond, time.Hour }
	})
	src := client(t, r.source)
	produceN(t, src, "written", 0, 1)
	produceN(t, src, "open", 0, 1)
	r.transact("x", "open", "v", nil)
	r.start(mirrorapi.Start{})
	r.awaitEqual("written", 0)
	produceN(t, src, "written", 1, 1)
	for topic, want := range map[string]string{"open": "open transaction", "written": "straight at the source", "absent": "no topic absent"} {
		eventually(t, want, func() bool {
			_, err := r.try(mirrorapi.Request{Promote: &mirrorapi.Promote{Topics: []string{topic}}})
			return strings.Contains(err.Error(), want)
		})
	}
	eventually(t, "the writer", func() bool { return r.status().Topics[1].Writers == 1 })
	if got := r.do(mirrorapi.Request{Stop: &mirrorapi.Stop{}}).Stopped; len(got.ReadOnly) != 2 {
		t.Errorf("%+v", got)
	}
	r.do(mirrorapi.Request{Promote: &mirrorapi.Promote{Topics: []string{"open"}, AcceptLoss: true}})
	produceN(t, client(t, r.here), "open", 0, 1)
	produceN(t, src, "written", 2, 1)
	r.start(mirrorapi.Start{})
	r.awaitEqual("written", 0)
}
