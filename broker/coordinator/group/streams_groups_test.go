package group

import (
	"slices"
	"testing"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topology"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const everything = "0_0 0_1 0_2 0_3 1_0 1_1 1_2 1_3"

func TestAnApplicationGetsItsTopicsAndTasks(t *testing.T) {
	w := newStreamsWorld(t)
	w.settings.InitialDelay, w.barren = 3*time.Second, true
	a := w.runner("a", "p")
	a.wantBeat(errcode.None)
	want := []topology.Topic{{Name: "counts", Partitions: 4}, {Name: "words", Partitions: 4}}
	if !slices.EqualFunc(a.last.Missing, want, func(x, y topology.Topic) bool { return x.Name == y.Name && x.Partitions == y.Partitions }) {
		t.Fatalf("missing are %+v", a.last.Missing)
	}
	if s := a.status(); !slices.Equal(s, []int8{5, 3}) || a.epoch != 1 || a.last.ActiveTasks == nil || a.has() != "" {
		t.Fatalf("status %v, epoch %d, runs %q", s, a.epoch, a.has())
	}
	if g := w.describeStreams(); g.State != "NotReady" || len(g.Topology.Subtopologies) != 2 {
		t.Fatalf("%+v", g)
	}
	w.barren = false
	a.wantBeat(errcode.None) // creates them
	b := w.runner("b", "p")
	b.wantBeat(errcode.None)
	if s := b.status(); !slices.Equal(s, []int8{5}) {
		t.Fatalf("status %v", s)
	}
	w.sleep(3 * time.Second)
	w.settle(a, b)
	if all := allTasks(a, b); all != everything || len(a.runs.Active) != 4 {
		t.Fatalf("%q and %q", a.has(), b.has())
	}
	if len(a.last.Status) > 0 || a.last.HeartbeatIntervalMillis != 5000 {
		t.Fatalf("%+v", a.last)
	}
	if g := w.describeStreams(); g.State != "Stable" || g.Topology.Subtopologies[1].StateChangelogTopics[0].NumPartitions != 4 || len(g.Members) != 2 {
		t.Fatalf("%+v", g)
	}
	w.checkLog()
}

func TestStreamsGroupsSurviveAFailover(t *testing.T) {
	w := newStreamsWorld(t)
	a := w.runner("a", "p")
	w.settle(a)
	before := len(w.log)
	w.failover(0)
	a.wantBeat(errcode.None)
	if a.has() != "0_0 0_1 0_2 0_3 1_0 1_1 1_2 1_3" || len(w.log) != before {
		t.Fatalf("runs %q, and %d new records", a.has(), len(w.log)-before)
	}
	w.sleep(time.Minute)
	a.wantBeat(errcode.UnknownMemberID)
	w.settle(a)
}

// See TestAPartitionWithTwoOwnersInTheLog.
func TestATaskWithTwoOwnersInTheLog(t *testing.T) {
	w := newStreamsWorld(t)
	a, b := w.runner("a", "p"), w.runner("b", "q")
	w.settle(a)
	before := len(w.log)
	w.settle(a, b)
	w.log = forget(w.log, before, record.Key{Kind: record.KindStreamsCurrent, Group: "app", Of: "a"})
	w.failover(0)
	a.wantBeat(errcode.UnknownMemberID)
	b.wantBeat(errcode.None)
	equal(t, "b", allTasks(b), everything)
	w.settle(a, b)
	if allTasks(a, b) != everything || len(a.runs.Active) != 4 {
		t.Errorf("a runs %q, b %q", a.has(), b.has())
	}
}

// The answer that gives a member its tasks may be lost, whatever the coordinator remembers of the member.
func TestLostAnswersAreGivenAgain(t *testing.T) {
	for _, fail := range []bool{false, true} {
		w := newStreamsWorld(t)
		a, b := w.runner("a", "p"), w.runner("b", "q")
		w.settle(a, b)
		if fail {
			w.failover(0)
		}
		b.leave()
		for range 3 { // the answers that follow have no news
			w.sleep(time.Second)
			w.send(a.request())
			a.told = nil
		}
		if a.wantBeat(errcode.None); allTasks(a) != everything {
			t.Errorf("after a failover %v: a runs %q", fail, a.has())
		}
		a.wantBeat(errcode.None)
		if a.wantBeat(errcode.None); a.last.ActiveTasks != nil {
			t.Errorf("it is told again what it has confirmed: %+v", a.last)
		}
	}
}

func TestATaskMovesWhenItsOwnerHasGivenItUp(t *testing.T) {
	w := newStreamsWorld(t)
	a, b := w.runner("a", "p"), w.runner("b", "q")
	w.settle(a)
	b.wantBeat(errcode.None)
	if b.has() != "" {
		t.Fatalf("b runs %q, a has not given up anything", b.has())
	}
	a.wantBeat(errcode.None) // is told to
	b.wantBeat(errcode.None)
	if len(a.runs.Active) != 4 || b.has() != "" {
		t.Fatalf("a runs %q, b %q", a.has(), b.has())
	}
	a.wantBeat(errcode.None) // has
	b.wantBeat(errcode.None)
	if allTasks(a, b) != everything || len(b.runs.Active) != 4 {
		t.Fatalf("a runs %q, b %q", a.has(), b.has())
	}
}

func TestAMemberThatKeepsItsTasksIsRemoved(t *testing.T) {
	w := newStreamsWorld(t)
	a, b := w.runner("a", "p"), w.runner("b", "q")
	w.settle(a)
	for range 70 {
		b.wantBeat(errcode.None)
		w.send(a.request()) // it does not hear the answer
		w.sleep(time.Second)
	}
	w.settle(b)
	if allTasks(b) != everything {
		t.Fatalf("b runs %q", b.has())
	}
	a.wantBeat(errcode.UnknownMemberID)
}

func TestStandbysAreOnOtherProcesses(t *testing.T) {
	w := newStreamsWorld(t)
	a, b, c := w.runner("a", "p"), w.runner("b", "p"), w.runner("c", "q")
	w.settle(a, b, c)
	if len(a.runs.Standby)+len(b.runs.Standby)+len(c.runs.Standby) > 0 {
		t.Fatalf("%q, %q, %q", a.has(), b.has(), c.has())
	}
	w.settings.Standbys = 1
	w.settle(a, b, c)
	if n := len(a.runs.Standby) + len(b.runs.Standby) + len(c.runs.Standby); n != 4 || allTasks(a, b, c) != everything {
		t.Fatalf("%d copies: %q, %q, %q", n, a.has(), b.has(), c.has())
	}
	w.settings.Standbys = 0
	w.settle(a, b, c)
	if n := len(a.runs.Standby) + len(b.runs.Standby) + len(c.runs.Standby); n != 0 {
		t.Fatalf("%d copies: %q, %q, %q", n, a.has(), b.has(), c.has())
	}
}

func TestOneMemberCanEndTheApplication(t *testing.T) {
	w := newStreamsWorld(t)
	a, b := w.runner("a", "p"), w.runner("b", "q")
	w.settle(a, b)
	req := a.request()
	req.ShutdownApplication = true
	w.send(req)
	if b.wantBeat(errcode.None); !slices.Equal(b.status(), []int8{4}) {
		t.Fatalf("status %v", b.status())
	}
	a.leave()
	b.leave()
	if w.settle(a); len(a.status()) > 0 {
		t.Fatalf("status %v of those who come later", a.status())
	}
}

func TestAnApplicationMayChangeWhileItIsDown(t *testing.T) {
	w := newStreamsWorld(t)
	a, b := w.runner("a", "p"), w.runner("b", "q")
	w.settle(a)
	b.topology.Subtopologies = b.topology.Subtopologies[:1]
	if b.wantBeat(errcode.InvalidRequest); b.message() != "Topology updates are not supported yet." {
		t.Fatal(b.message())
	}
	b.topology.Epoch = 1
	b.wantBeat(errcode.InvalidRequest)
	a.leave()
	if w.settle(b); b.has() != "0_0 0_1 0_2 0_3" {
		t.Fatalf("b runs %q", b.has())
	}
	if a.wantBeat(errcode.None); !slices.Contains(a.status(), 0) {
		t.Fatalf("status %v of a member with an old description", a.status())
	}
}

func TestProblemsOfTopicsAreTold(t *testing.T) {
	w := newStreamsWorld(t)
	w.drop("t")
	a := w.runner("a", "p")
	if a.wantBeat(errcode.None); !slices.Equal(a.status(), []int8{1}) || a.last.HeartbeatIntervalMillis != 5000 {
		t.Fatalf("%+v", a.last)
	}
	w.setTopic("t", 2)
	w.settle(a)
	if a.has() != "0_0 0_1 1_0 1_1" {
		t.Fatalf("runs %q", a.has())
	}
	w.setTopic("counts", 3)
	w.sleep(time.Second)
	if a.wantBeat(errcode.None); !slices.Equal(a.status(), []int8{2}) || a.has() != "" {
		t.Fatalf("status %v, runs %q", a.status(), a.has())
	}
	w.setTopic("counts", 2)
	w.settle(a)
	if a.has() != "0_0 0_1 1_0 1_1" {
		t.Fatalf("runs %q", a.has())
	}
}

func TestMembersLearnWhereStateIs(t *testing.T) {
	w := newStreamsWorld(t)
	a, b := w.runner("a", "p"), w.runner("b", "q")
	a.endpoint, b.endpoint = 1, 2
	w.settle(a)
	b.wantBeat(errcode.None)
	if e := b.last.PartitionsByUserEndpoint; len(e) != 2 || e[0].UserEndpoint.Port != 1 || len(e[0].ActivePartitions) != 2 || e[0].ActivePartitions[0].Topic != "t" {
		t.Fatalf("%+v", e)
	}
	w.settle(a, b)
	a.wantBeat(errcode.None)
	a.wantBeat(errcode.None)
	if a.last.PartitionsByUserEndpoint != nil {
		t.Fatalf("%+v, and nothing has changed", a.last.PartitionsByUserEndpoint)
	}
	w.failover(0)
	if a.wantBeat(errcode.None); len(a.last.PartitionsByUserEndpoint) != 2 {
		t.Fatalf("%+v of another coordinator", a.last.PartitionsByUserEndpoint)
	}
	c := w.runner("c", "q") // another thread of the same process
	c.endpoint = b.endpoint
	w.settle(a, b, c)
	e := w.send(func() *kmsg.StreamsGroupHeartbeatRequest { q := a.request(); q.EndpointInformationEpoch = -1; return q }()).PartitionsByUserEndpoint
	read := 0
	for _, x := range e {
		for _, p := range x.ActivePartitions {
			read += len(p.Partitions)
		}
	}
	if len(e) != 2 || read != 8 {
		t.Fatalf("%+v", e)
	}
}

func TestCommitsOfStreamsMembers(t *testing.T) {
	w := newStreamsWorld(t)
	a, b := w.runner("a", "p"), w.runner("b", "q")
	w.settle(a)
	old := a.epoch
	equal(t, "before the group has members", w.commit("other", "t", 0, 1), errcode.None)
	equal(t, "commit", w.commit("app", "t", 0, 5, by("a", old)), errcode.None)
	equal(t, "version 8", w.commit("app", "t", 0, 5, by("a", old), commitVersion(8)), int16(35))
	equal(t, "stranger", w.commit("app", "t", 0, 5, by("c", old)), errcode.UnknownMemberID)
	equal(t, "newer epoch", w.commit("app", "t", 0, 5, by("a", old+1)), errcode.StaleMemberEpoch)
	w.settle(a, b)
	kept, given := a.runs.Active[0].Partition, int32(-1)
	for _, x := range b.runs.Active {
		if x.Subtopology == "0" {
			given = x.Partition
		}
	}
	equal(t, "older epoch, of a task that it has still", w.commit("app", "t", kept, 6, by("a", old)), errcode.None)
	equal(t, "older epoch, of a task that it has given up", w.commit("app", "t", given, 6, by("a", old)), errcode.StaleMemberEpoch)
	equal(t, "older epoch than the task's", w.commit("app", "t", given, 6, by("b", 1)), errcode.StaleMemberEpoch)
	equal(t, "a topic that it does not read", w.commit("app", "u", 0, 6, by("a", old)), errcode.StaleMemberEpoch)
	equal(t, "without a member", w.commit("app", "t", 0, 6), errcode.UnknownMemberID)
	a.leave()
	b.leave()
	equal(t, "without a member, in an empty group", w.commit("app", "t", 0, 7), errcode.None)
	equal(t, "committed", w.committed("app", "t", 0), int64(7))
}

func TestEmptyGroupsBecomeStreamsGroupsAndClassic(t *testing.T) {
	w := newStreamsWorld(t)
	id, _ := w.joinTwice("app")
	w.sleep(10 * time.Second)
	a := w.runner("a", "p")
	a.wantBeat(errcode.GroupIDNotFound) // it has a member
	w.leave("app", [2]string{id, ""})
	equal(t, "commit", w.commit("app", "t", 1, 9), errcode.None)
	w.settle(a)
	w.checkLog()
	equal(t, "classic member", w.wantJoin(w.join("app"), errcode.InconsistentGroupProtocol).MemberID, "")
	w.failover(0)
	a.wantBeat(errcode.None)
	equal(t, "committed before", w.committed("app", "t", 1), int64(9))
	a.leave()
	w.joinTwice("app")
	w.checkLog()
	w.failover(0)
	equal(t, "committed before", w.committed("app", "t", 1), int64(9))
	equal(t, "type", w.s.anyGroup("app").typeName(), "classic")
	r := w.reader("consumers", "m", "t")
	r.wantBeat(errcode.None)
	r.leave(-1)
	req := a.request()
	req.Group = "consumers"
	equal(t, "an empty consumer group", w.send(req).ErrorCode, errcode.GroupIDNotFound)
}

func TestARefusedStreamsHeartbeatChangesNothing(t *testing.T) {
	w := newStreamsWorld(t)
	a := w.runner("a", "p")
	w.reject = errcode.NotEnoughReplicas
	a.wantBeat(errcode.CoordinatorLoadInProgress)
	if ids := w.s.groupIDs(); len(ids) > 0 {
		t.Fatalf("there are groups: %v", ids)
	}
	w.settle(a)
	b := w.runner("b", "q")
	w.reject = errcode.NotEnoughReplicas
	b.wantBeat(errcode.CoordinatorLoadInProgress)
	w.checkLog()
	if n := len(w.describeStreams().Members); n != 1 {
		t.Fatalf("%d members", n)
	}
	w.settle(a, b)
}

func TestStreamsGroupsExpireWithTheirOffsets(t *testing.T) {
	w := newStreamsWorld(t)
	a := w.runner("a", "p")
	w.settle(a)
	equal(t, "commit", w.commit("app", "t", 0, 5, by("a", a.epoch)), errcode.None)
	for range 9 * 24 * 60 * 3 {
		w.sleep(20 * time.Second)
		a.wantBeat(errcode.None)
	}
	equal(t, "in use", w.committed("app", "t", 0), int64(5))
	equal(t, "deletion", w.deleteGroup("app"), errcode.NonEmptyGroup)
	a.leave()
	w.sleep(6 * 24 * time.Hour)
	equal(t, "for a while", w.committed("app", "t", 0), int64(5))
	w.sleep(2 * 24 * time.Hour)
	if w.s.anyGroup("app") != nil {
		t.Fatal("the group is still there")
	}
	w.checkLog()
	w.settle(a)
	a.leave()
	equal(t, "deletion", w.deleteGroup("app"), errcode.None)
	w.checkLog()
}

func TestHeartbeatsThatNoStreamsGroupTakes(t *testing.T) {
	w := newStreamsWorld(t)
	for want, change := range map[string]func(*kmsg.StreamsGroupHeartbeatRequest){
		"InstanceId can't be empty.":                                  func(q *kmsg.StreamsGroupHeartbeatRequest) { q.InstanceID = kmsg.StringPtr("") },
		"InstanceId can't be null.":                                   func(q *kmsg.StreamsGroupHeartbeatRequest) { q.MemberEpoch = -2 },
		"MemberId can't be empty.":                                    func(q *kmsg.StreamsGroupHeartbeatRequest) { q.MemberID = "" },
		"RebalanceTimeoutMs must be provided in first request.":       func(q *kmsg.StreamsGroupHeartbeatRequest) { q.RebalanceTimeoutMillis = -1 },
		"Topology must be non-null when (re-)joining.":                func(q *kmsg.StreamsGroupHeartbeatRequest) { q.Topology = nil },
		"If one task-type is non-null, all must be non-null.":         func(q *kmsg.StreamsGroupHeartbeatRequest) { q.StandbyTasks = nil },
		"Topology can only be provided when (re-)joining.":            func(q *kmsg.StreamsGroupHeartbeatRequest) { q.MemberEpoch = 3 },
		"MemberEpoch is -3, but must be greater than or equal to -2.": func(q *kmsg.StreamsGroupHeartbeatRequest) { q.MemberEpoch = -3 },
		"Regular expressions for source topics are not supported yet.": func(q *kmsg.StreamsGroupHeartbeatRequest) {
			q.Topology.Subtopologies[0].SourceTopicRegex = []string{"a"}
		},
		"Changelog topic counts must have an undefined partition count, but it is set to 3.": func(q *kmsg.StreamsGroupHeartbeatRequest) {
			q.Topology.Subtopologies[1].StateChangelogTopics[0].NumPartitions = 3
		},
		"A name is longer than 32767 bytes.": func(q *kmsg.StreamsGroupHeartbeatRequest) { q.ProcessID = kmsg.StringPtr(string(make([]byte, 1<<15))) },
	} {
		r := w.runner("a", "p")
		req := r.request()
		change(req)
		if have := w.send(req); have.ErrorMessage == nil || *have.ErrorMessage != want {
			t.Errorf("%+v, want %q", have, want)
		}
	}
	if len(w.log) > 0 {
		t.Errorf("%d records", len(w.log))
	}
}

func TestAConsumerCannotTakeTheIDOfAStreamsGroup(t *testing.T) {
	w := newStreamsWorld(t)
	a := w.runner("a", "p")
	a.wantBeat(errcode.None)
	w.reader("app", "n", "t").wantBeat(errcode.GroupIDNotFound)
	a.wantBeat(errcode.None)
	a.leave()
	w.reader("app", "n", "t").wantBeat(errcode.GroupIDNotFound) // as in Kafka, also while the group is empty
	w.checkLog()
}
