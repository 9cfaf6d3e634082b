package group

import (
	"testing"
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRejectedCommitIsTakenBack(t *testing.T) {
	w := newWorld(t)
	w.reject = errcode.NotEnoughReplicas
	equal(t, "first commit", w.commit("g", "t", 0, 1), errcode.CoordinatorNotAvailable)
	w.wantState("g", Dead)

	equal(t, "commit", w.commit("g", "t", 0, 2), errcode.None)
	w.reject = errcode.KafkaStorageError
	equal(t, "second commit", w.commit("g", "t", 0, 3), errcode.NotCoordinator)
	equal(t, "offset", w.committed("g", "t", 0), int64(2))
	w.reject = errcode.KafkaStorageError
	equal(t, "another partition", w.commit("g", "t", 1, 3), errcode.NotCoordinator)
	equal(t, "offset", w.committed("g", "t", 1), int64(-1))
	equal(t, "records", len(w.log), 1)
}

func TestRejectedPartsOfACommitKeepTheirOwnErrors(t *testing.T) {
	w := newWorld(t)
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation = "g", -1
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = "t"
	long := string(make([]byte, 5000))
	for i := range int32(2) {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition = i
		if i == 1 {
			p.Metadata = &long
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	req.Topics = append(req.Topics, topic)
	token := w.newToken()
	w.reject = errcode.MessageTooLarge
	w.take(w.s.OffsetCommit(w.now, token, Client{}, 9, req))
	r := response[*kmsg.OffsetCommitResponse](w, token)
	equal(t, "rejected", r.Topics[0].Partitions[0].ErrorCode, errcode.UnknownServerError)
	equal(t, "refused", r.Topics[0].Partitions[1].ErrorCode, errcode.OffsetMetadataTooLarge)
}

func TestRejectedNewGroupIsGone(t *testing.T) {
	w := newWorld(t)
	w.reject = errcode.KafkaStorageError
	token := w.join("g", version(3))
	w.wantJoin(token, errcode.NotCoordinator)
	w.wantState("g", Dead)
	w.checkMachine()

	w.reject = errcode.KafkaStorageError
	r := w.wantJoin(w.join("g"), errcode.NotCoordinator) // an id would bring the client back at once, and the group does not know it
	equal(t, "member id", r.MemberID, "")
	w.wantState("g", Dead)
	w.sleep(time.Hour)
}

func TestRejectedAssignmentRebalances(t *testing.T) {
	w := newWorld(t)
	ids := w.completing("g", 2)
	second := w.sync("g", ids[1], 1)
	w.reject = errcode.MessageTooLarge
	first := w.sync("g", ids[0], 1, assign(ids[0], "one", ids[1], "two"))
	w.wantSync(first, errcode.UnknownServerError, "")
	w.wantSync(second, errcode.UnknownServerError, "")
	w.wantState("g", PreparingRebalance)
	w.checkMachine()
	w.settle("g", []int{w.join("g", memberID(ids[0])), w.join("g", memberID(ids[1]))})
	equal(t, "generation", w.s.groups["g"].generation, 2)
}

func TestRejectedStaticMemberKeepsItsOldID(t *testing.T) {
	w := newWorld(t)
	leader, _ := w.staticGroup()
	before := encoded(w.describe("g"))
	w.reject = errcode.NotEnoughReplicas
	r := w.wantJoin(w.join("g", instance("i"), protocols("range", subscribe("u"))), errcode.CoordinatorNotAvailable)
	equal(t, "member id", r.MemberID, "")
	equal(t, "group", encoded(w.describe("g")), before)
	equal(t, "heartbeat", w.heartbeat("g", leader, 1, "i"), errcode.None)
	equal(t, "leader", w.s.groups["g"].leader, leader)
	w.checkMachine()
}

func TestRejectedDeletesLeaveEverything(t *testing.T) {
	w := newWorld(t)
	w.commit("g", "t", 0, 1)
	w.commit("g", "u", 0, 1)
	w.reject = errcode.KafkaStorageError
	equal(t, "delete group", w.deleteGroup("g"), errcode.NotCoordinator)
	w.wantState("g", Empty)
	equal(t, "offset", w.committed("g", "t", 0), int64(1))
	w.reject = errcode.KafkaStorageError
	equal(t, "delete offset", w.deleteOffset("g", "t", 0), errcode.NotCoordinator)
	equal(t, "offset", w.committed("g", "t", 0), int64(1))
	w.reject = errcode.KafkaStorageError
	w.deleteTopics("t")
	equal(t, "offset", w.committed("g", "t", 0), int64(1))
	w.reject = errcode.KafkaStorageError
	w.sleep(week + 5*time.Minute)
	w.wantState("g", Empty)
	equal(t, "offset", w.committed("g", "t", 0), int64(1))
	w.sleep(10 * time.Minute) // the next sweep has more luck
	w.wantState("g", Dead)
}

func TestFailKnowsEveryResponse(t *testing.T) {
	w := newWorld(t)
	ids := w.stable("g", 1)
	w.commit("g", "t", 0, 1, by(ids[0], 1))
	w.committed("g", "t", 0)
	old := kmsg.NewPtrOffsetFetchRequest() // its answer has no place for an error but the partitions
	old.Group, old.Topics = "g", []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}
	w.take(w.s.OffsetFetch(w.now, w.newToken(), Client{}, 1, old))
	w.describe("g")
	w.heartbeat("g", ids[0], 1)
	w.deleteOffset("g", "other", 0)
	w.take(w.s.ListGroups(w.now, w.newToken(), Client{}, 5, kmsg.NewPtrListGroupsRequest()))
	w.leave("g", [2]string{ids[0], ""})
	w.deleteGroup("g")
	kinds := map[int16]bool{}
	for _, r := range w.replies {
		before := string(r.AppendTo(nil))
		kinds[r.Key()] = true
		Fail(r, errcode.NotCoordinator)
		if string(r.AppendTo(nil)) == before {
			t.Errorf("%T is not failed", r)
		}
	}
	equal(t, "kinds of responses", len(kinds), 10)
}

func TestErrorCodesAreKafkas(t *testing.T) {
	for code, err := range map[int16]*kerr.Error{
		errcode.UnknownServerError: kerr.UnknownServerError, errcode.UnknownTopicOrPartition: kerr.UnknownTopicOrPartition,
		errcode.NotLeaderOrFollower: kerr.NotLeaderForPartition, errcode.RequestTimedOut: kerr.RequestTimedOut,
		errcode.MessageTooLarge: kerr.MessageTooLarge, errcode.OffsetMetadataTooLarge: kerr.OffsetMetadataTooLarge,
		errcode.CoordinatorNotAvailable: kerr.CoordinatorNotAvailable, errcode.NotCoordinator: kerr.NotCoordinator,
		errcode.RecordListTooLarge: kerr.RecordListTooLarge, errcode.NotEnoughReplicas: kerr.NotEnoughReplicas,
		errcode.IllegalGeneration: kerr.IllegalGeneration, errcode.InconsistentGroupProtocol: kerr.InconsistentGroupProtocol,
		errcode.InvalidGroupID: kerr.InvalidGroupID, errcode.UnknownMemberID: kerr.UnknownMemberID,
		errcode.InvalidSessionTimeout: kerr.InvalidSessionTimeout, errcode.RebalanceInProgress: kerr.RebalanceInProgress,
		errcode.InvalidRequest: kerr.InvalidRequest, errcode.KafkaStorageError: kerr.KafkaStorageError,
		errcode.NonEmptyGroup: kerr.NonEmptyGroup, errcode.GroupIDNotFound: kerr.GroupIDNotFound,
		errcode.MemberIDRequired: kerr.MemberIDRequired, errcode.GroupMaxSizeReached: kerr.GroupMaxSizeReached,
		errcode.FencedInstanceID: kerr.FencedInstanceID, errcode.GroupSubscribedToTopic: kerr.GroupSubscribedToTopic,
		errcode.UnstableOffsetCommit: kerr.UnstableOffsetCommit,
	} {
		equal(t, err.Message, code, err.Code)
	}
}
