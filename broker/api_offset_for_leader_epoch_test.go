package broker

import (
	"errors"
	"testing"
	"time"

	"millrace/broker/errcode"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A new leader's high watermark may be below what its predecessor showed. A consumer that asks where its epoch ends must
// not be told of that: it would believe that what it has read is lost.
func TestEpochsEndWhereTheLogEnds(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(1, newTopicRequest("t", 1, 3, "min.insync.replicas", "3"))
	p := f.agree(1, 2, 3).Topic("t").Partitions.At(0)
	for _, id := range []int32{1, 2, 3} {
		if id != p.Leader {
			f.stopNode(id) // in an orderly way: the in-sync replicas are too few, and the high watermark stands still
			break
		}
	}
	b := f.b(p.Leader)
	lone := client(t, b, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
	const records = 7
	produceN(t, lone, "t", 0, records)
	if hw := b.partitions.Get("t", 0).HighWatermark(); hw != 0 {
		t.Fatalf("the high watermark is %d: nothing is tested", hw)
	}
	epoch := b.partitions.Get("t", 0).Log().LeaderEpoch()
	got := askEpoch(t, lone, epoch)
	if got.ErrorCode != 0 || got.EndOffset != records || got.LeaderEpoch != epoch {
		t.Errorf("%+v, want the end of epoch %d at offset %d", got, epoch, records)
	}
	// What nobody else need have is not deleted either: the next leader's records would be gone with it.
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "t", At: 1, LeaderEpoch: -1})
	answers, err := kadm.NewClient(lone).DeleteRecords(testContext(t), offsets)
	if a, _ := answers.Lookup("t", 0); err != nil || !errors.Is(a.Err, kerr.OffsetOutOfRange) {
		t.Errorf("%+v, %v", a, err)
	}
}

// A consumer that has read in a newer epoch than the broker knows of has met its successor. "No such epoch" would make it
// believe that everything is lost, and begin again: that may be said only when a quorum agrees.
func TestUnknownEpochIsNotDeniedByADeposedLeader(t *testing.T) {
	f := newFleet(t, 1, 2, 3)
	f.start(bootstrap, 1, 2, 3)
	f.create(1, newTopicRequest("t", 1, 3))
	p := f.agree(1, 2, 3).Topic("t").Partitions.At(0)
	b := f.b(p.Leader)
	c := client(t, b)
	if got := askEpoch(t, c, p.LeaderEpoch+1); got.ErrorCode != 0 || got.LeaderEpoch != -1 || got.EndOffset != -1 {
		t.Errorf("%+v, want no such epoch: the topic may be another one of that name", got)
	}
	for _, id := range []int32{1, 2, 3} {
		if id != p.Leader {
			f.stopNode(id) // so that it cannot hear of a successor any more
		}
	}
	if got := askEpoch(t, c, p.LeaderEpoch+1); got.ErrorCode != errcode.NotLeaderOrFollower {
		t.Errorf("%+v, want an error that lets the consumer ask again", got)
	}
	eventually(t, "the end of the lease", func() bool { return !b.member.LeaseValid() })
	// The same without epochs: what lies behind this log's end may be in the successor's.
	fetch := fetchOf(11, "t", 0)
	fetch.Topics[0].Partitions[0].FetchOffset = 5
	if got := dialRaw(t, b).fetch(fetch, time.Minute).Topics[0].Partitions[0].ErrorCode; got != errcode.OffsetNotAvailable {
		t.Errorf("error %d, want an error that lets the consumer ask again", got)
	}
	// And where the log ends: the successor may have told the same client more.
	latest := kmsg.NewPtrListOffsetsRequest()
	topic, partition := kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
	topic.Topic, partition.Timestamp = "t", tsLatest
	latest.Topics = append(latest.Topics, topic)
	latest.Topics[0].Partitions = append(latest.Topics[0].Partitions, partition)
	for version, want := range map[int16]int16{4: errcode.LeaderNotAvailable, 5: errcode.OffsetNotAvailable} {
		latest.Version = version
		if got := (&apiCaller{t: t, conn: dialRaw(t, b)}).call(latest).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; got.ErrorCode != want {
			t.Errorf("version %d: %+v, want error %d", version, got, want)
		}
	}
}

// askEpoch asks where an epoch of t-0 ends.
func askEpoch(t *testing.T, c *kgo.Client, epoch int32) kmsg.OffsetForLeaderEpochResponseTopicPartition {
	t.Helper()
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	topic := kmsg.NewOffsetForLeaderEpochRequestTopic()
	topic.Topic = "t"
	partition := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
	partition.CurrentLeaderEpoch, partition.LeaderEpoch = -1, epoch
	topic.Partitions = append(topic.Partitions, partition)
	req.Topics = append(req.Topics, topic)
	return ask(t, c, req).Topics[0].Partitions[0]
}
