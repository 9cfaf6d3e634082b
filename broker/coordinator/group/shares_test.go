package group

import (
	"testing"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/share"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// newShareWorld is a world with topics, in which share groups can be.
func newShareWorld(t fataler) *consumerWorld {
	w := newConsumerWorld(t)
	w.cfg.Shares = func(string) *share.Settings {
		return &share.Settings{SessionTimeout: 45 * time.Second, HeartbeatInterval: 5 * time.Second, MaxSize: 100}
	}
	w.failover(0)
	return w
}

func (w *consumerWorld) shareBeat(code int16, group, member string, epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatResponse {
	w.t.Helper()
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID, req.MemberID, req.MemberEpoch, req.SubscribedTopicNames = group, member, epoch, topics
	token := w.newToken()
	w.take(w.s.ShareGroupHeartbeat(w.now, token, Client{ID: "c", Host: "/h"}, 1, req))
	r := w.replies[token].(*kmsg.ShareGroupHeartbeatResponse)
	if r.ErrorCode != code {
		w.t.Fatalf("%s of group %s in epoch %d: error code %d, want %d", member, group, epoch, r.ErrorCode, code)
	}
	return r
}

func (w *consumerWorld) loadShare(code int16, partition int32) *record.ShareState {
	w.t.Helper()
	token := w.newToken()
	w.take(w.s.LoadShareState(w.now, token, "queue", idOf("t"), partition, 1))
	r := w.replies[token].(*ShareState)
	if r.Code != code {
		w.t.Fatalf("partition %d: error code %d, want %d", partition, r.Code, code)
	}
	return r.State
}

func (w *consumerWorld) saveShare(code int16, partition int32, next record.ShareState) {
	w.t.Helper()
	token := w.newToken()
	w.take(w.s.SaveShareState(w.now, token, "queue", idOf("t"), partition, &next))
	if r := w.replies[token].(*ShareState); r.Code != code {
		w.t.Fatalf("partition %d: error code %d, want %d", partition, r.Code, code)
	}
}

func TestShareGroupsSurviveAFailover(t *testing.T) {
	w := newShareWorld(t)
	e := w.shareBeat(0, "queue", "m", 0, "t").MemberEpoch
	w.loadShare(0, 2)
	w.saveShare(0, 2, record.ShareState{LeaderEpoch: 1, Write: 1, Start: 7})
	w.failover(0)
	if r := w.shareBeat(0, "queue", "m", e); r.MemberEpoch != e {
		t.Errorf("epoch %d, it was %d", r.MemberEpoch, e)
	}
	if st := w.loadShare(0, 2); st.Start != 7 {
		t.Errorf("%+v", st)
	}
	w.sleep(time.Minute)
	w.shareBeat(errcode.UnknownMemberID, "queue", "m", e)
	w.sleep(30 * 24 * time.Hour) // share groups never expire
	w.loadShare(0, 2)
	delete(w.topics.sizes, "t")
	w.deleteTopics("t")
	w.topics.sizes["t"] = 4
	if st := w.loadShare(0, 2); st.Start != share.ByPolicy {
		t.Errorf("offsets of a deleted topic count for the next one: %+v", st)
	}
}

func TestAGroupHasOneType(t *testing.T) {
	w := newShareWorld(t)
	w.shareBeat(0, "queue", "m", 0, "t")
	r := w.reader("queue", "n", "t")
	if r.beat(); r.last.ErrorCode != errcode.GroupIDNotFound {
		t.Errorf("a consumer in a share group: error code %d", r.last.ErrorCode)
	}
	if r = w.reader("consumers", "n", "t"); r.beat() != errcode.None {
		t.Fatal(r.last.ErrorCode)
	}
	w.shareBeat(errcode.GroupIDNotFound, "consumers", "m", 0, "t")
}

func TestARefusedShareHeartbeatChangesNothing(t *testing.T) {
	w := newShareWorld(t)
	w.reject = errcode.NotEnoughReplicas
	w.shareBeat(errcode.CoordinatorLoadInProgress, "queue", "m", 0, "t") // the error after which clients pause
	w.shareBeat(errcode.UnknownMemberID, "queue", "m", 1)
	if e := w.shareBeat(0, "queue", "m", 0, "t").MemberEpoch; e != 2 {
		t.Errorf("epoch %d", e)
	}
}

func TestOffsetsMayComeBeforeTheFirstMember(t *testing.T) {
	w := newShareWorld(t)
	alter := func(topic string, code int16) {
		t.Helper()
		req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
		req.GroupID = "queue"
		rt := kmsg.NewAlterShareGroupOffsetsRequestTopic()
		rt.Topic = topic
		rt.Partitions = append(rt.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: 1, StartOffset: 8})
		req.Topics = append(req.Topics, rt)
		token := w.newToken()
		w.take(w.s.AlterShareGroupOffsets(w.now, token, Client{}, 0, req))
		r := w.replies[token].(*kmsg.AlterShareGroupOffsetsResponse)
		if r.ErrorCode != errcode.None || r.Topics[0].Partitions[0].ErrorCode != code {
			t.Fatalf("%+v, want error code %d", r, code)
		}
	}
	alter("nowhere", errcode.UnknownTopicOrPartition)
	if ids := w.s.groupIDs(); len(ids) > 0 {
		t.Errorf("a refused change leaves the groups %v", ids)
	}
	alter("t", errcode.None)
	w.failover(0)
	w.shareBeat(0, "queue", "m", 0, "t")
	if st := w.loadShare(0, 1); st.Start != 8 {
		t.Errorf("%+v", st)
	}
}

// A group that does not exist has no start offsets for the topics that a client names. Only the list of all its topics is an
// error.
func TestOffsetsOfAShareGroupThatDoesNotExist(t *testing.T) {
	w := newShareWorld(t)
	describe := func(topics []kmsg.DescribeShareGroupOffsetsRequestGroupTopic) kmsg.DescribeShareGroupOffsetsResponseGroup {
		req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "queue", Topics: topics}}
		token := w.newToken()
		w.take(w.s.DescribeShareGroupOffsets(w.now, token, Client{}, 1, req))
		return w.replies[token].(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0]
	}
	if g := describe(nil); g.ErrorCode != errcode.GroupIDNotFound {
		t.Errorf("all topics: %+v", g)
	}
	g := describe([]kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: "t", Partitions: []int32{1}}})
	if g.ErrorCode != errcode.None || len(g.Topics) != 1 || g.Topics[0].Partitions[0].StartOffset != -1 {
		t.Errorf("a named topic: %+v", g)
	}
}
