package broker

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"millrace/broker/membership"
	"millrace/raft"
)

// hurtSegment cuts the only segment of a topic's first partition in a data directory that nobody has open.
func hurtSegment(t *testing.T, dir, topic string, size int64) {
	t.Helper()
	if err := os.Truncate(segmentFile(t, dir, topic), size); err != nil {
		t.Fatal(err)
	}
}

// segmentFile is the only segment of a topic's first partition.
func segmentFile(t *testing.T, dir, topic string) string {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(dir, "logs", topic+"-0.*", "*.log"))
	if err != nil || len(segments) != 1 {
		t.Fatal(segments, err)
	}
	return segments[0]
}

// TestDamagedPartitionTakesNoRecords: it serves what lies before the damage, and all others go on.
func TestDamagedPartitionTakesNoRecords(t *testing.T) {
	dir := t.TempDir()
	b, stop := startBroker(t, dir)
	c := client(t, b)
	for range 20 {
		produceN(t, c, "hurt", 0, 1000)
	}
	produceN(t, c, "whole", 0, 10)
	stop()
	hurtSegment(t, dir, "hurt", 100_000)

	b, _ = startBroker(t, dir)
	c = client(t, b)
	produceN(t, c, "whole", 10, 10)
	impatient := client(t, b, kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
	if err := impatient.ProduceSync(testContext(t), &kgo.Record{Topic: "hurt", Value: []byte("v")}).FirstErr(); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("a damaged partition took a record: %v", err)
	}
	consumeN(t, client(t, b, kgo.ConsumeTopics("hurt")), 1000)
}

// TestRecordsThatRotAreTold: nobody looks at the bytes of a file that is sent, and recovery reads no old ones.
func TestRecordsThatRotAreTold(t *testing.T) {
	dir := t.TempDir()
	b, stop := startBroker(t, dir)
	c := client(t, b)
	for range 20 {
		produceN(t, c, "rotten", 0, 1000)
		produceN(t, c, "whole", 0, 1000)
	}
	stop()
	segment := segmentFile(t, dir, "rotten")
	content, err := os.ReadFile(segment)
	if err != nil {
		t.Fatal(err)
	}
	content[100_000] ^= 1
	if err := os.WriteFile(segment, content, 0o600); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	b, _ = startBroker(t, dir, func(o *Options) {
		o.Logger = slog.New(slog.NewTextHandler(writerFunc(func(line []byte) {
			if bytes.Contains(line, []byte("stored records are corrupt")) {
				if !bytes.Contains(line, []byte(segment)) {
					t.Errorf("the file is not named: %s", line)
				}
				cancel() // the operator is not to wait for the rest of a large disk
			}
		}), nil))
	})
	if b.scrubAll(ctx, 0); ctx.Err() == nil || b.damaged.Load() != 1 {
		t.Errorf("%d damaged partitions", b.damaged.Load())
	}
}

// TestUnreadableRecordsAreReported: the consumer's word for it does not help who looks after the broker.
func TestUnreadableRecordsAreReported(t *testing.T) {
	dir := t.TempDir()
	b, stop := startBroker(t, dir)
	c := client(t, b)
	for range 20 {
		produceN(t, c, "hurt", 0, 1000)
	}
	stop()
	hurtSegment(t, dir, "hurt", 100)

	said := make(chan struct{})
	b, _ = startBroker(t, dir, func(o *Options) {
		o.Logger = slog.New(slog.NewTextHandler(writerFunc(func(line []byte) {
			if bytes.Contains(line, []byte("records unreadable")) && bytes.Contains(line, []byte("topic=hurt")) {
				close(said)
			}
		}), nil))
	})
	reader := client(t, b, kgo.ConsumeTopics("hurt"))
	go reader.PollFetches(testContext(t))
	select {
	case <-said:
	case <-testContext(t).Done():
		t.Error("the log says nothing")
	}
}

type writerFunc func([]byte)

func (f writerFunc) Write(p []byte) (int, error) {
	f(p)
	return len(p), nil
}

// TestStoppedReplicaIsNotInSync: a leader whose own copy is bad gives the partition away. It must not get it back, as the preferred leader or for lack
// of others, and producers do not wait for it.
func TestStoppedReplicaIsNotInSync(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(func(o *Options) {
		bootstrap(o)
		o.Config = fleetConfig(t, "replica.lag.time.max.ms", "3600000")
	}, 1, 2, 3)
	f.create(1, on("t", 1, 2, 3))
	c := f.client(2)
	produceN(t, c, "t", 0, 10)
	f.b(1).partitions.Get("t", 0).Damaged(errors.New("a bad batch"))
	eventually(t, "the stopped replica leaves", func() bool {
		p := f.b(2).meta.Image().Partition("t", 0)
		return p.Leader != 1 && len(p.ISR) == 2 && !slices.Contains(p.ISR, 1)
	})
	produceN(t, c, "t", 10, 10)
}

// TestStoppedLeaderIsFollowedByWhoComesBack: a stopped replica serves nothing. It is not elected when all others are gone, also where too few were in
// sync (ELR), and nobody takes its log for the best one.
func TestStoppedLeaderIsFollowedByWhoComesBack(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(1, configured(on("t", 1, 2), "min.insync.replicas", "2"))
	produceN(t, f.client(3), "t", 0, 10)
	led := func(by int32) func() bool {
		return func() bool {
			p := f.b(3).meta.Image().Partition("t", 0)
			return p.Leader == by && len(p.ISR) == 1
		}
	}
	f.b(1).partitions.Get("t", 0).Damaged(errors.New("a bad batch"))
	eventually(t, "the second one leads alone", led(2))
	eventually(t, "the stopped one is not eligible", func() bool { return len(f.b(3).meta.Image().Partition("t", 0).ELR) == 0 })
	f.stopNode(2)
	if p := f.agree(1, 3).Partition("t", 0); p.Leader != raft.NoLeader {
		t.Errorf("the stopped one is elected: %+v", p)
	}
	if m, err := kadm.NewClient(f.client(3)).Metadata(testContext(t), "t"); err != nil || m.Topics["t"].Partitions[0].Leader != -1 || !errors.Is(m.Topics["t"].Partitions[0].Err, kerr.LeaderNotAvailable) {
		t.Errorf("clients are told %+v, %v", m.Topics, err)
	}
	at := []membership.LogPlace{{Topic: f.b(1).meta.Image().Topic("t").ID, Partition: 0}}
	if ends, all := f.b(3).member.LogEnds(testContext(t), map[int32][]membership.LogPlace{1: at}); !all || len(ends[1]) > 0 {
		t.Errorf("the stopped one offers its log: %v, %t", ends, all)
	}
	f.start(nil, 2)
	eventually(t, "another leader", led(2))
}

// TestDamagedLeaderGivesWay: it was elected uncleanly when there was nobody else, and takes no records. Whoever is in sync again leads instead.
func TestDamagedLeaderGivesWay(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(3, configured(on("t", 1, 2), "min.insync.replicas", "1"))
	produceN(t, f.client(3), "t", 0, 2000) // enough for a segment file
	f.stopNode(2)
	f.stopNode(1)
	hurtSegment(t, f.nodes[1].dir, "t", 100)
	f.start(nil, 1)
	f.electUncleanly(1, "t")
	if p := f.agree(1, 3).Partition("t", 0); p.Leader != 1 {
		t.Fatalf("%+v", p)
	}
	f.start(nil, 2)
	eventually(t, "the whole one leads", func() bool {
		p := f.b(3).meta.Image().Partition("t", 0)
		return p.Leader == 2 && slices.Equal(p.ISR, []int32{2})
	})
	produceN(t, f.client(3), "t", 2000, 10)
}

// TestDamageStopsNobodyWhoLeadsAlone: a follower needs records that its leader cannot read any more. Nobody else has them, nor what came later.
func TestDamageStopsNobodyWhoLeadsAlone(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(1, configured(on("t", 1, 2), "min.insync.replicas", "1"))
	f.stopNode(2)
	produceN(t, f.client(1), "t", 0, 10)
	if f.b(1).partitions.Get("t", 0).Damaged(errors.New("a bad batch")) {
		t.Error("the partition was stopped")
	}
	produceN(t, f.client(1), "t", 10, 10)
}
