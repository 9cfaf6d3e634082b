package group

import (
	"slices"
	"testing"
	"time"

	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestConsumersShareTheirTopics(t *testing.T) {
	w := newConsumerWorld(t)
	a, b := w.reader("g", "a", "t"), w.reader("g", "b", "t")
	a.wantBeat(errcode.None)
	equal(t, "alone", a.has(), "t[0 1 2 3]")
	equal(t, "epoch", a.epoch, 2)
	b.wantBeat(errcode.None)
	equal(t, "the second, at first", b.has(), "")
	equal(t, "its heartbeat interval", b.last.HeartbeatIntervalMillis, 100)
	w.settle(a, b)
	equal(t, "a", a.has(), "t[0 1]")
	equal(t, "b", b.has(), "t[2 3]")
	equal(t, "epochs", [2]int32{a.epoch, b.epoch}, [2]int32{3, 3})
	equal(t, "heartbeat interval after a change", b.last.HeartbeatIntervalMillis, 500)
	w.sleep(30 * time.Second)
	a.wantBeat(errcode.None)
	b.wantBeat(errcode.None)
	equal(t, "heartbeat interval", b.last.HeartbeatIntervalMillis, 5000)

	records := len(w.log)
	a.wantBeat(errcode.None)
	equal(t, "records of a heartbeat", len(w.log)-records, 0)
	equal(t, "assignment in its answer", a.last.Assignment == nil, true)

	equal(t, "leave", b.leave(-1), errcode.None)
	w.settle(a)
	equal(t, "a, alone again", a.has(), "t[0 1 2 3]")
	equal(t, "heartbeat interval alone", a.last.HeartbeatIntervalMillis, 5000)
	w.checkLog()
}

// A partition moves when its owner has confirmed that it does not read it any more, and not before: also if the target gives it
// back to that owner.
func TestAPartitionWaitsForItsOwner(t *testing.T) {
	w := newConsumerWorld(t)
	a, b := w.reader("g", "a", "t"), w.reader("g", "b", "t")
	a.wantBeat(errcode.None)
	b.wantBeat(errcode.None)
	a.wantBeat(errcode.None) // is told to give up two partitions
	equal(t, "a", a.has(), "t[0 1]")
	equal(t, "epoch of a, which has not confirmed", a.epoch, 2)
	b.wantBeat(errcode.None)
	equal(t, "b", b.has(), "")

	b.leave(-1) // the target gives them back
	silent := a.request()
	silent.Topics = nil
	r := w.send(silent)
	equal(t, "a, without a confirmation", r.MemberEpoch, 2)
	a.wantBeat(errcode.None)
	equal(t, "a, with it", a.has(), "t[0 1 2 3]")
	equal(t, "epoch", a.epoch, 4)
	w.checkLog()
}

func TestConsumerHeartbeatErrors(t *testing.T) {
	str := func(s string) *string { return &s }
	for _, c := range []struct {
		name   string
		change func(*kmsg.ConsumerGroupHeartbeatRequest)
		want   int16
	}{
		{"no group", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.Group = "" }, errcode.InvalidRequest},
		{"no member id", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberID = "" }, errcode.InvalidRequest},
		{"no member id in version 0", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberID, r.Version = "", 0 }, errcode.None},
		{"empty instance id", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.InstanceID = str("") }, errcode.InvalidRequest},
		{"empty rack", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.RackID = str("") }, errcode.InvalidRequest},
		{"no rebalance timeout", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.RebalanceTimeoutMillis = -1 }, errcode.InvalidRequest},
		{"no owned list", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.Topics = nil }, errcode.InvalidRequest},
		{"something owned", func(r *kmsg.ConsumerGroupHeartbeatRequest) {
			r.Topics = make([]kmsg.ConsumerGroupHeartbeatRequestTopic, 1)
		}, errcode.InvalidRequest},
		{"no subscription", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, nil }, errcode.InvalidRequest},
		{"empty subscription", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicNames = []string{} }, errcode.None},
		{"epoch -3", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberEpoch = -3 }, errcode.InvalidRequest},
		{"epoch -2 of a dynamic member", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberEpoch = -2 }, errcode.InvalidRequest},
		{"unknown assignor", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.ServerAssignor = str("sticky") }, errUnsupportedAssignor},
		{"heartbeat to no group", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberEpoch = 7 }, errcode.UnknownMemberID},
		{"leaves no group", func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberEpoch = -1 }, errcode.GroupIDNotFound},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newConsumerWorld(t)
			req := w.reader("g", "a", "t").request()
			c.change(req)
			r := w.send(req)
			equal(t, "error", r.ErrorCode, c.want)
			equal(t, "group", len(w.s.consumers) == 1, c.want == errcode.None)
			equal(t, "message", r.ErrorMessage != nil, c.want != errcode.None)
		})
	}
}

// Answers get lost: the client repeats what it knows. It may not claim more than it has.
func TestEpochsOfLostAnswers(t *testing.T) {
	w := newConsumerWorld(t)
	a, b := w.reader("g", "a", "t"), w.reader("g", "b", "t")
	a.wantBeat(errcode.None)
	b.wantBeat(errcode.None)
	a.wantBeat(errcode.None)
	lost := w.send(a.request()) // a confirms, and is in epoch 3 now, but does not hear it
	equal(t, "epoch", lost.MemberEpoch, 3)
	a.full = true
	a.wantBeat(errcode.None)
	equal(t, "after the repetition", a.epoch, 3)
	equal(t, "a", a.has(), "t[0 1]")

	for name, change := range map[string]func(*kmsg.ConsumerGroupHeartbeatRequest){
		"the epoch before, without an owned list": func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberEpoch, r.Topics = 2, nil },
		"the epoch before, with too much":         func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberEpoch, r.Topics[0].Partitions = 2, []int32{3} },
		"a later epoch":                           func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberEpoch = 4 },
	} {
		req := a.request()
		change(req)
		equal(t, name, w.send(req).ErrorCode, errFencedMemberEpoch)
	}
	// A member that joins again has what it had.
	a.restart()
	a.wantBeat(errcode.None)
	equal(t, "a, back", a.has(), "t[0 1]")
	equal(t, "group epoch", w.describeConsumers("g").Epoch, 3)
}

func TestStaticMembers(t *testing.T) {
	w := newConsumerWorld(t)
	static := func(id string) *reader {
		r := w.reader("g", id, "t")
		r.instance = "i"
		return r
	}
	a, other := static("a"), w.reader("g", "x", "t")
	a.wantBeat(errcode.None)
	other.wantBeat(errcode.None)
	w.settle(a, other)
	had := a.has()
	static("b").wantBeat(errUnreleased)
	a.restart()
	a.wantBeat(errcode.None) // with its own member id it continues
	equal(t, "a", a.has(), had)

	w.settings.MaxSize = 2 // full: a takes its own place
	equal(t, "leave for now", a.leave(-2), errcode.None)
	other.wantBeat(errcode.None)
	records := len(w.log)
	b := static("b")
	b.wantBeat(errcode.None)
	equal(t, "b has what a had", b.has(), had)
	equal(t, "epoch", [2]int32{b.epoch, w.describeConsumers("g").Epoch}, [2]int32{3, 3})
	equal(t, "records", len(w.log)-records, 7)
	a.epoch = 3
	a.wantBeat(errcode.FencedInstanceID)
	c := w.reader("g", "b", "t")
	c.instance = "j"
	c.wantBeat(errcode.InvalidRequest) // b cannot change its instance id
	w.reader("g", "new", "t").wantBeat(errcode.GroupMaxSizeReached)

	// A member that does not come back is out when its session ends.
	equal(t, "leave for now", b.leave(-2), errcode.None)
	for range 10 {
		w.sleep(5 * time.Second)
		other.wantBeat(errcode.None)
	}
	equal(t, "the other", other.has(), "t[0 1 2 3]")
	w.checkLog()
}

// forget removes the records of a key from a log, from a position on.
func forget(log []Record, from int, k record.Key) []Record {
	kept := slices.DeleteFunc(slices.Clone(log[from:]), func(r Record) bool { return string(r.Key) == string(k.Append(nil)) })
	return slices.Concat(log[:from], kept)
}

// While compaction rewrites the log, the loader can miss the record by which a member gave up a partition. The next owner keeps it,
// and the other one joins again.
func TestAPartitionWithTwoOwnersInTheLog(t *testing.T) {
	w := newConsumerWorld(t)
	a, b := w.reader("g", "z", "t"), w.reader("g", "b", "t")
	w.settle(a)
	before := len(w.log)
	w.settle(a, b)
	w.log = forget(w.log, before, record.Key{Kind: record.KindCurrent, Group: "g", Of: "z"})
	w.failover(0)
	a.wantBeat(errcode.UnknownMemberID)
	b.wantBeat(errcode.None)
	equal(t, "b", b.has(), "t[0 1 2 3]")
	w.settle(a, b)
	equal(t, "partitions", [2]int{len(a.owns["t"]), len(b.owns["t"])}, [2]int{2, 2})
	w.checkLog()
}

// An assignment that the log refuses is computed again after a pause, without any request.
func TestARefusedAssignmentIsRepeated(t *testing.T) {
	for steps := range 2 { // that the log takes before it refuses one
		w := newConsumerWorld(t)
		a, b := w.reader("g", "a", "t"), w.reader("g", "b", "t")
		w.settle(a)
		w.settings.InlineWork, w.settings.TargetsAtOnce, w.lazy = 0, 1, true
		b.wantBeat(errcode.None)
		for range steps {
			w.workOnce()
		}
		w.reject = errcode.CoordinatorNotAvailable
		w.workOnce()
		equal(t, "jobs", len(w.jobs), 0)
		w.sleep(2 * time.Second)
		w.work()
		w.lazy = false
		equal(t, "state", w.describeConsumers("g").State, "Reconciling")
		w.settle(a, b)
		equal(t, "partitions", [2]int{len(a.owns["t"]), len(b.owns["t"])}, [2]int{2, 2})
	}
}

// A switch fails: all members that it served are out in one epoch.
func TestSessionsThatEndTogether(t *testing.T) {
	w := newConsumerWorld(t)
	a := w.reader("g", "a", "t")
	a.wantBeat(errcode.None)
	for _, id := range []string{"b", "c", "d"} {
		w.reader("g", id, "t").wantBeat(errcode.None)
	}
	for range 9 {
		w.sleep(5*time.Second - time.Millisecond)
		a.wantBeat(errcode.None)
	}
	before := w.describeConsumers("g")
	w.sleep(time.Second)
	after := w.describeConsumers("g")
	equal(t, "members", [2]int{len(before.Members), len(after.Members)}, [2]int{4, 1})
	equal(t, "epochs", after.Epoch-before.Epoch, 1)

	w.sleep(time.Minute)
	empty := w.describeConsumers("g")
	equal(t, "state", empty.State, "Empty")
	equal(t, "the target follows", empty.AssignmentEpoch, empty.Epoch)
}

// A member that does not give up what it shall is out after its rebalance timeout, although it sends heartbeats.
func TestRebalanceTimeout(t *testing.T) {
	w := newConsumerWorld(t)
	a, b := w.reader("g", "a", "t"), w.reader("g", "b", "t")
	a.wantBeat(errcode.None)
	b.wantBeat(errcode.None)
	keeps := a.request()
	keepsFor := func(d time.Duration) {
		for until := w.now.Add(d); w.now.Before(until); w.sleep(5 * time.Second) {
			equal(t, "error", w.send(keeps).ErrorCode, errcode.None)
			b.wantBeat(errcode.None)
		}
	}
	keepsFor(40 * time.Second)
	w.failover(0) // its time begins anew
	keepsFor(60 * time.Second)
	equal(t, "error", w.send(keeps).ErrorCode, errcode.UnknownMemberID)
	b.wantBeat(errcode.None)
	equal(t, "b", b.has(), "t[0 1 2 3]")
}

// While a large assignment is installed in steps, partitions are given up but not given out: their last owner and the next would have them in
// the same epoch.
func TestAPartitionHasOneOwnerInAnEpoch(t *testing.T) {
	w := newConsumerWorld(t)
	w.setTopic("t", 6)
	w.settings.InlineWork, w.settings.TargetsAtOnce = 0, 1
	a, b, z := w.reader("g", "a", "t"), w.reader("g", "b", "t"), w.reader("g", "z", "t")
	w.settle(a, z)
	before := a.epoch
	w.lazy = true
	b.wantBeat(errcode.None)
	w.workOnce() // the target of a
	w.workOnce() // that of b; z is left
	a.wantBeat(errcode.None)
	a.wantBeat(errcode.None)
	equal(t, "partitions of a", len(a.owns["t"]), 2)
	equal(t, "epoch of a", a.epoch, before)
	b.wantBeat(errcode.None)
	equal(t, "b", b.has(), "")
	w.work()
	b.wantBeat(errcode.None)
	equal(t, "partitions of b", len(b.owns["t"]), 1) // z has the other one
	equal(t, "epoch of b", b.epoch, before+1)
	w.settle(a, b, z)
	equal(t, "partitions of b", len(b.owns["t"]), 2)
}

// The time to give up partitions goes on if the log refuses the confirmation, and so does the session.
func TestRebalanceTimeoutAfterARefusal(t *testing.T) {
	w := newConsumerWorld(t)
	a, b := w.reader("g", "a", "t"), w.reader("g", "b", "t")
	a.wantBeat(errcode.None)
	b.wantBeat(errcode.None)
	keeps := a.request()
	a.wantBeat(errcode.None) // is told to give up two partitions
	w.sleep(30 * time.Second)
	b.wantBeat(errcode.None)
	w.reject = errcode.CoordinatorNotAvailable
	a.wantBeat(errcode.CoordinatorLoadInProgress)
	w.sleep(20 * time.Second)
	equal(t, "members", len(w.describeConsumers("g").Members), 2)
	equal(t, "error", w.send(keeps).ErrorCode, errcode.None)
	b.wantBeat(errcode.None)
	w.sleep(10 * time.Second)
	equal(t, "members after the rebalance timeout", len(w.describeConsumers("g").Members), 1)
}

func TestTopicsThatChange(t *testing.T) {
	w := newConsumerWorld(t)
	a := w.reader("g", "a", "t", "later")
	a.wantBeat(errcode.None)
	w.setTopic("other", 5)
	a.wantBeat(errcode.None)
	equal(t, "epoch after another topic", a.epoch, 2)
	w.setTopic("t", 5)
	w.setTopic("later", 1)
	a.wantBeat(errcode.None)
	equal(t, "a", a.has(), "later[0] t[0 1 2 3 4]")
	equal(t, "epoch", a.epoch, 3)
	w.failover(0)
	a.wantBeat(errcode.None)
	equal(t, "epoch after a failover", a.epoch, 3)
	delete(w.topics.sizes, "t")
	w.topics.version++
	a.wantBeat(errcode.None)
	equal(t, "a, without t", a.has(), "later[0]")
}

// The hash of the topics is in the log: with another one each group would rebalance after an upgrade.
func TestTheHashStays(t *testing.T) {
	w := newConsumerWorld(t)
	w.reader("g", "a", "t", "u").wantBeat(errcode.None)
	g := w.s.consumers["g"]
	for k, v := range g.Records() {
		if k.Kind == record.KindEpoch {
			equal(t, "hash", v.(*record.Epoch).Hash, -8016958283652332495)
		}
	}
}

func TestAssignmentsAreRare(t *testing.T) {
	w := newConsumerWorld(t)
	w.settings.AssignmentInterval = time.Second
	var readers []*reader
	for _, id := range []string{"a", "b", "c", "d"} {
		r := w.reader("g", id, "t")
		r.wantBeat(errcode.None)
		readers = append(readers, r)
		w.sleep(100 * time.Millisecond)
	}
	g := w.describeConsumers("g")
	equal(t, "epochs", [2]int32{g.Epoch, g.AssignmentEpoch}, [2]int32{5, 2})
	equal(t, "state", g.State, "Assigning")
	w.sleep(time.Second)
	equal(t, "assignment", w.describeConsumers("g").AssignmentEpoch, 5)
	w.settle(readers...)
	for _, r := range readers {
		equal(t, r.id, len(r.owns["t"]), 1)
	}
}

// The preference of most members decides, and to change it means to assign anew.
func TestPreferredAssignor(t *testing.T) {
	w := newConsumerWorld(t)
	a := w.reader("g", "a", "t", "u")
	a.wantBeat(errcode.None)
	equal(t, "default", w.describeConsumers("g").AssignorName, "uniform")
	a.assignor, a.full = "range", true
	a.wantBeat(errcode.None)
	g := w.describeConsumers("g")
	equal(t, "chosen", g.AssignorName, "range")
	equal(t, "epoch", g.Epoch, 3)
}

func TestRegularExpressions(t *testing.T) {
	w := newConsumerWorld(t)
	w.setTopic("tt", 1)
	a := w.reader("g", "a")
	a.regex = "t+"
	a.wantBeat(errcode.None)
	equal(t, "interval while it is looked for", a.last.HeartbeatIntervalMillis, 100)
	equal(t, "epoch before there are topics", a.epoch, 1)
	a.wantBeat(errcode.None)
	equal(t, "a", a.has(), "t[0 1 2 3] tt[0]")

	w.setTopic("ttt", 1)
	a.wantBeat(errcode.None)
	equal(t, "at once", len(a.owns), 2)
	for range 3 {
		w.sleep(5 * time.Second)
		a.wantBeat(errcode.None)
	}
	equal(t, "after a pause", a.has(), "t[0 1 2 3] tt[0] ttt[0]")
	w.failover(0)
	a.wantBeat(errcode.None)
	equal(t, "after a failover", a.has(), "t[0 1 2 3] tt[0] ttt[0]")

	a.regex, a.topics, a.full = "", []string{"u"}, true
	a.wantBeat(errcode.None) // gives up the others first
	a.wantBeat(errcode.None)
	equal(t, "names instead", a.has(), "u[0 1 2]")
	for k := range w.s.consumers["g"].Records() {
		if k.Kind == record.KindRegex {
			t.Errorf("the topics of %q are still there", k.Of)
		}
	}
	w.checkLog()
}

// The rights of the client decide what its expression finds.
func TestRegularExpressionsFindWhatTheClientMaySee(t *testing.T) {
	w := newConsumerWorld(t)
	a := w.reader("g", "a")
	a.regex = ".*"
	token := w.newToken()
	w.take(w.s.ConsumerGroupHeartbeat(w.now, token, Client{}, func(topic string) bool { return topic == "u" }, 1, a.request()))
	w.work()
	a.hear(response[*kmsg.ConsumerGroupHeartbeatResponse](w.world, token))
	a.wantBeat(errcode.None)
	equal(t, "a", a.has(), "u[0 1 2]")

	w.sleep(w.settings.MatchInterval - time.Second)
	a.wantBeat(errcode.None) // with all rights, as further ones
	a.wantBeat(errcode.None)
	equal(t, "before the next search", a.has(), "u[0 1 2]")
	w.sleep(time.Second)
	a.wantBeat(errcode.None)
	a.wantBeat(errcode.None)
	equal(t, "after it", a.has(), "t[0 1 2 3] u[0 1 2]")
}

func TestOffsetsOfConsumers(t *testing.T) {
	w := newConsumerWorld(t)
	a, b := w.reader("g", "a", "t"), w.reader("g", "b", "t")
	a.wantBeat(errcode.None)
	b.wantBeat(errcode.None)
	w.settle(a, b) // a: t[0 1] since epoch 2, b: t[2 3] since epoch 3
	for _, c := range []struct {
		name      string
		partition int32
		by        commitOption
		version   int16
		want      int16
	}{
		{"own epoch", 0, by("a", 3), 9, errcode.None},
		{"older epoch, had it by then", 0, by("a", 2), 9, errcode.None},
		{"older epoch, of another member", 2, by("a", 2), 9, errStale},
		{"older epoch, assigned later", 2, by("b", 2), 9, errStale},
		{"newer epoch", 0, by("a", 4), 9, errStale},
		{"no member", 0, by("c", 2), 9, errcode.UnknownMemberID},
		{"no epoch", 0, by("", -1), 9, errcode.UnknownMemberID},
		{"old version", 0, by("a", 2), 8, errUnsupported},
	} {
		equal(t, c.name, w.commit("g", "t", c.partition, 5, c.by, commitVersion(c.version)), c.want)
	}
	fetch := func(id *string, epoch int32) int16 {
		g := kmsg.NewOffsetFetchRequestGroup()
		g.Group, g.MemberID, g.MemberEpoch = "g", id, epoch
		req := kmsg.NewPtrOffsetFetchRequest()
		req.Groups = append(req.Groups, g)
		token := w.newToken()
		w.take(w.s.OffsetFetch(w.now, token, Client{}, 9, req))
		return response[*kmsg.OffsetFetchResponse](w.world, token).Groups[0].ErrorCode
	}
	equal(t, "fetch of nobody", fetch(nil, -1), errcode.None)
	equal(t, "fetch of a", fetch(&a.id, 3), errcode.None)
	equal(t, "fetch with an older epoch", fetch(&a.id, 2), errStale)
	equal(t, "fetch of a stranger", fetch(kmsg.StringPtr("c"), 2), errcode.UnknownMemberID)

	// Offsets stay as long as their topic is subscribed to, and for their retention after the group is empty.
	equal(t, "delete", w.deleteOffset("g", "t", 0), errcode.GroupSubscribedToTopic)
	equal(t, "delete group", w.deleteGroup("g"), errcode.NonEmptyGroup)
	for range 17_280 * 10 / 100 {
		w.now = w.now.Add(500 * time.Second)
		a.epoch, b.epoch = 0, 0
		a.wantBeat(errcode.None)
		b.wantBeat(errcode.None)
	}
	equal(t, "after 10 days", w.committed("g", "t", 0), 5)
	a.leave(-1)
	b.leave(-1)
	w.failover(0)
	w.sleep(6 * 24 * time.Hour)
	equal(t, "6 days after the last member", w.committed("g", "t", 0), 5)
	w.sleep(25 * time.Hour)
	equal(t, "7 days after the last member", w.committed("g", "t", 0), -1)
	equal(t, "the group", len(w.s.consumers), 0)
	w.checkLog()
}

// What package consumer answers and this one does not.
const (
	errUnsupported         int16 = 35
	errFencedMemberEpoch   int16 = 110
	errUnreleased          int16 = 111
	errUnsupportedAssignor int16 = 112
	errStale               int16 = 113
)

// On a full disk a group that is at rest goes on, and other members pause and ask again.
func TestConsumersOnAFullDisk(t *testing.T) {
	w := newConsumerWorld(t)
	a := w.reader("g", "a", "t")
	w.reject = errcode.CoordinatorNotAvailable
	a.wantBeat(errcode.CoordinatorLoadInProgress)
	equal(t, "groups", len(w.s.consumers), 0)
	a.wantBeat(errcode.None)
	w.reject = errcode.CoordinatorNotAvailable
	a.wantBeat(errcode.None)
	b := w.reader("g", "b", "t")
	b.wantBeat(errcode.CoordinatorLoadInProgress)
	w.checkLog()

	// What the coordinator does by itself it does again.
	w.reject = errcode.CoordinatorNotAvailable
	w.sleep(46 * time.Second)
	equal(t, "members", len(w.describeConsumers("g").Members), 0)
	w.checkLog()
}
