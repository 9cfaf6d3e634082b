package partitionapi_test

import (
	"errors"
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A new leader's high watermark may be below what its predecessor showed. A consumer that asks where its epoch ends must
// not be told of that: it would believe that what it has read is lost.
func TestEpochsEndWhereTheLogEnds(t *testing.T) {
	t.Parallel()
	f := testcluster.StartThree(t)
	f.Create(1, testcluster.NewTopic("t", 1, 3, "min.insync.replicas", "3"))
	p := f.Agree(1, 2, 3).Topic("t").Partitions.At(0)
	for _, id := range []int32{1, 2, 3} {
		if id != p.Leader {
			f.StopNode(id) // in an orderly way: the in-sync replicas are too few, and the high watermark stands still
			break
		}
	}
	b := f.Broker(p.Leader)
	lone := testcluster.Client(t, b, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
	const records = 7
	testcluster.ProduceN(t, lone, "t", 0, records)
	if hw := b.Partitions.Get("t", 0).HighWatermark(); hw != 0 {
		t.Fatalf("the high watermark is %d: nothing is tested", hw)
	}
	epoch := b.Partitions.Get("t", 0).Log().LeaderEpoch()
	got := askEpoch(t, lone, epoch)
	if got.ErrorCode != 0 || got.EndOffset != records || got.LeaderEpoch != epoch {
		t.Errorf("%+v, want the end of epoch %d at offset %d", got, epoch, records)
	}
	// What nobody else need have is not deleted either: the next leader's records would be gone with it.
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: "t", At: 1, LeaderEpoch: -1})
	answers, err := kadm.NewClient(lone).DeleteRecords(testcluster.Context(t), offsets)
	if a, _ := answers.Lookup("t", 0); err != nil || !errors.Is(a.Err, kerr.OffsetOutOfRange) {
		t.Errorf("%+v, %v", a, err)
	}
}

// A consumer that has read in a newer epoch than the broker knows of has met its successor. "No such epoch" would make it
// believe that everything is lost, and begin again: that may be said only when a quorum agrees.
func TestUnknownEpochIsNotDeniedByADeposedLeader(t *testing.T) {
	f := testcluster.New(t, 1, 2, 3).Failover()
	f.Start(testcluster.Bootstrap, 1, 2, 3)
	f.Create(1, testcluster.NewTopic("t", 1, 3))
	p := f.Agree(1, 2, 3).Topic("t").Partitions.At(0)
	b := f.Broker(p.Leader)
	c := testcluster.Client(t, b)
	if got := askEpoch(t, c, p.LeaderEpoch+1); got.ErrorCode != 0 || got.LeaderEpoch != -1 || got.EndOffset != -1 {
		t.Errorf("%+v, want no such epoch: the topic may be another one of that name", got)
	}
	for _, id := range []int32{1, 2, 3} {
		if id != p.Leader {
			f.StopNode(id) // so that it cannot hear of a successor any more
		}
	}
	if got := askEpoch(t, c, p.LeaderEpoch+1); got.ErrorCode != errcode.NotLeaderOrFollower {
		t.Errorf("%+v, want an error that lets the consumer ask again", got)
	}
	eventually.True(t, "the end of the lease", func() bool { return !b.Member.LeaseValid() })
	// The same without epochs: what lies behind this log's end may be in the successor's.
	fetch := testcluster.FetchRequest(11, "t", 0)
	fetch.Topics[0].Partitions[0].FetchOffset = 5
	if got := testcluster.Dial(t, b).Fetch(fetch, time.Minute).Topics[0].Partitions[0].ErrorCode; got != errcode.OffsetNotAvailable {
		t.Errorf("error %d, want an error that lets the consumer ask again", got)
	}
	// And where the log ends: the successor may have told the same client more.
	latest := kmsg.NewPtrListOffsetsRequest()
	topic, partition := kmsg.NewListOffsetsRequestTopic(), kmsg.NewListOffsetsRequestTopicPartition()
	topic.Topic, partition.Timestamp = "t", testcluster.TimestampLatest
	latest.Topics = append(latest.Topics, topic)
	latest.Topics[0].Partitions = append(latest.Topics[0].Partitions, partition)
	for version, want := range map[int16]int16{4: errcode.LeaderNotAvailable, 5: errcode.OffsetNotAvailable} {
		latest.Version = version
		if got := testcluster.CallerOf(t, b).Call(latest).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; got.ErrorCode != want {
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
	return testcluster.Ask(t, c, req).Topics[0].Partitions[0]
}
