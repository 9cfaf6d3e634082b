package e2e

import (
	"testing"

	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestKIP320ReadersNameTheirLeadersEpoch: who believes in another leadership than this one is told so by every request, and gets nothing that it
// could take for the state of its own leader's log.
func TestKIP320ReadersNameTheirLeadersEpoch(t *testing.T) {
	t.Parallel()
	old := testcluster.NewCaller(t)
	if err := old.Broker.Shutdown(testcluster.Context(t)); err != nil {
		t.Fatal(err)
	}
	b, _ := testcluster.StartBroker(t, old.Broker.Options.DataDir) // a process leads in epochs of its own
	a := &testcluster.Caller{T: t, Broker: b, Conn: testcluster.Dial(t, b), TopicID: old.TopicID}
	epoch := b.Meta.Image().Topic(testcluster.CallerTopic).Partitions.At(0).LeaderEpoch
	if epoch < 1 {
		t.Fatal("there is no older epoch")
	}
	if told := a.Call(a.Valid(3, 9)).(*kmsg.MetadataResponse).Topics[0].Partitions[0].LeaderEpoch; told != epoch {
		t.Errorf("clients are told of epoch %d, it is %d", told, epoch)
	}
	for current, want := range map[int32]error{-1: nil, epoch - 1: kerr.FencedLeaderEpoch, epoch: nil, epoch + 1: kerr.UnknownLeaderEpoch} {
		fetch := a.Valid(1, 12).(*kmsg.FetchRequest)
		fetch.Topics[0].Partitions[0].CurrentLeaderEpoch = current
		testcluster.WantCode(t, "Fetch", a.Call(fetch).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode, want)
		list := a.Valid(2, 7).(*kmsg.ListOffsetsRequest)
		list.Topics[0].Partitions[0].CurrentLeaderEpoch = current
		testcluster.WantCode(t, "ListOffsets", a.Call(list).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode, want)
		ends := a.Valid(23, 4).(*kmsg.OffsetForLeaderEpochRequest)
		ends.Topics[0].Partitions[0].CurrentLeaderEpoch = current
		testcluster.WantCode(t, "OffsetForLeaderEpoch", a.Call(ends).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].ErrorCode, want)
	}
}
