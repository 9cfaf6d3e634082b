package e2e

import (
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestClientThatMeansAnotherNodeMustBootstrapAgain(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	ask := func(a *testcluster.Caller, cluster *string, node int32) int16 {
		req := testcluster.VersionsRequest(5, "test")
		req.ClusterID, req.NodeID = cluster, node
		return a.Call(req).(*kmsg.ApiVersionsResponse).ErrorCode
	}
	a, own := testcluster.CallerOf(t, b), new(b.Meta.Image().ClusterID)
	for i, c := range []struct {
		cluster *string
		node    int32
		want    int16
	}{
		{nil, -1, errcode.None},
		{own, b.NodeID, errcode.None},
		{own, b.NodeID + 1, errcode.RebootstrapRequired},
		{new("other"), b.NodeID, errcode.RebootstrapRequired},
		{own, -1, errcode.InvalidRequest},
		{nil, b.NodeID, errcode.InvalidRequest},
	} {
		if got := ask(a, c.cluster, c.node); got != c.want {
			t.Errorf("case %d: error code %d, want %d", i, got, c.want)
		}
	}
	if got := ask(testcluster.CallerOf(t, testcluster.StartLogins(t, "PLAIN", nil)), new("other"), 7); got != errcode.None {
		t.Errorf("before the authentication: error code %d", got)
	}
}

func TestTransactionalCommitByTopicID(t *testing.T) {
	t.Parallel()
	a := testcluster.NewCaller(t)
	commit := func(version int16, change func(*kmsg.TxnOffsetCommitRequest)) kmsg.TxnOffsetCommitResponseTopic {
		req := a.Valid(int16(kmsg.TxnOffsetCommit), version).(*kmsg.TxnOffsetCommitRequest)
		change(req)
		return a.Call(req).(*kmsg.TxnOffsetCommitResponse).Topics[0]
	}
	if r := commit(6, func(*kmsg.TxnOffsetCommitRequest) {}); r.TopicID != a.TopicID || r.Partitions[0].ErrorCode != errcode.None {
		t.Errorf("%+v", r)
	}
	unknown := [16]byte{9}
	if r := commit(6, func(q *kmsg.TxnOffsetCommitRequest) { q.Topics[0].TopicID = unknown }); r.TopicID != unknown || r.Partitions[0].ErrorCode != errcode.UnknownTopicID {
		t.Errorf("an unknown topic: %+v", r)
	}
	join := a.Valid(int16(kmsg.ConsumerGroupHeartbeat), 1).(*kmsg.ConsumerGroupHeartbeatRequest)
	epoch := a.Call(join).(*kmsg.ConsumerGroupHeartbeatResponse).MemberEpoch
	for version, want := range map[int16][2]int16{5: {errcode.IllegalGeneration, errcode.IllegalGeneration}, 6: {errcode.GroupIDNotFound, errcode.StaleMemberEpoch}} {
		missing := commit(version, func(q *kmsg.TxnOffsetCommitRequest) { q.MemberID, q.Generation = "member", 1 })
		stale := commit(version, func(q *kmsg.TxnOffsetCommitRequest) {
			q.Group, q.MemberID, q.Generation = join.Group, join.MemberID, epoch+1
		})
		if got := [2]int16{missing.Partitions[0].ErrorCode, stale.Partitions[0].ErrorCode}; got != want {
			t.Errorf("version %d, a missing group and a wrong epoch: %v, want %v", version, got, want)
		}
	}
}
