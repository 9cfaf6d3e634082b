package group

import (
	"testing"
	"time"

	"millrace/broker/protocol/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicReader is a consumer of the classic protocol. eager ones give up everything before they join.
type classicReader struct {
	w          *consumerWorld
	group      string
	id         string
	instance   string
	eager      bool
	generation int32
	owns       map[string][]int32
	token      int // the join or sync that waits
}

func (w *consumerWorld) classicReader(group string, eager bool) *classicReader {
	return &classicReader{w: w, group: group, eager: eager, generation: -1, owns: map[string][]int32{}}
}

func (r *classicReader) join() {
	r.w.t.Helper()
	if r.eager {
		r.owns = map[string][]int32{}
	}
	m := kmsg.NewConsumerMemberMetadata()
	m.Version, m.Topics = 1, []string{"t"}
	for topic, list := range r.owns {
		if len(list) > 0 {
			p := kmsg.NewConsumerMemberMetadataOwnedPartition()
			p.Topic, p.Partitions = topic, list
			m.OwnedPartitions = append(m.OwnedPartitions, p)
		}
	}
	options := []joinOption{memberID(r.id), protocols("range", string(m.AppendTo(nil))), session(10 * time.Second), rebalance(15 * time.Second)}
	if r.instance != "" {
		options = append(options, instance(r.instance))
	}
	r.token = r.w.join(r.group, options...)
	r.w.work()
}

// play goes on as far as the coordinator lets it: it joins, assigns if it is the leader, and syncs.
func (r *classicReader) play() {
	r.w.t.Helper()
	for range 10 {
		if r.token == 0 {
			if r.generation < 0 {
				r.join()
				continue
			}
			code := r.w.heartbeat(r.group, r.id, r.generation)
			r.hear(code)
			if code == errcode.None {
				return
			}
			continue
		}
		if r.w.open[r.token] {
			return
		}
		answer := r.w.replies[r.token]
		r.token = 0
		switch a := answer.(type) {
		case *kmsg.JoinGroupResponse:
			if a.ErrorCode == errcode.MemberIDRequired {
				r.id = a.MemberID
				continue
			}
			if r.hear(a.ErrorCode); a.ErrorCode != errcode.None {
				continue
			}
			r.id, r.generation = a.MemberID, a.Generation
			var options []syncOption
			if a.LeaderID == r.id {
				var list []string
				for i, m := range a.Members { // all to the first, as an assignor might
					p := kmsg.NewConsumerMemberAssignment()
					if i == 0 {
						t := kmsg.NewConsumerMemberAssignmentTopic()
						t.Topic = "t"
						for n := range r.w.topics.sizes["t"] {
							t.Partitions = append(t.Partitions, n)
						}
						p.Topics = append(p.Topics, t)
					}
					list = append(list, m.MemberID, string(p.AppendTo(nil)))
				}
				options = append(options, assign(list...))
			}
			r.token = r.w.sync(r.group, r.id, r.generation, options...)
		case *kmsg.SyncGroupResponse:
			if r.hear(a.ErrorCode); a.ErrorCode != errcode.None {
				continue
			}
			p := kmsg.NewConsumerMemberAssignment()
			if err := p.ReadFrom(a.MemberAssignment); err != nil {
				r.w.t.Fatalf("assignment %q: %v", a.MemberAssignment, err)
			}
			before := r.owns
			r.owns = map[string][]int32{}
			for _, t := range p.Topics {
				r.owns[t.Topic] = t.Partitions
			}
			if !r.eager && len(r.owns["t"]) < len(before["t"]) {
				r.generation = -1 // it has given something up, and joins again to say so
			}
		}
	}
}

func (r *classicReader) hear(code int16) {
	switch code {
	case errcode.None:
	case errcode.UnknownMemberID, errcode.FencedInstanceID:
		r.id, r.generation, r.owns = "", -1, map[string][]int32{}
	case errcode.IllegalGeneration:
		r.generation, r.owns = -1, map[string][]int32{}
	default:
		r.generation = -1
	}
}

func (w *consumerWorld) typeOf(group string) string {
	w.t.Helper()
	token := w.newToken()
	w.take(w.s.ListGroups(w.now, token, Client{}, 5, kmsg.NewPtrListGroupsRequest()))
	for _, g := range response[*kmsg.ListGroupsResponse](w.world, token).Groups {
		if g.Group == group {
			return g.GroupType
		}
	}
	return ""
}

// A rolling change to the new protocol and back: no member hears an error that ends it, each partition has one owner, and committed
// offsets stay.
func TestARollingChangeAndBack(t *testing.T) {
	for _, eager := range []bool{true, false} {
		w := newConsumerWorld(t)
		old := []*classicReader{w.classicReader("g", eager), w.classicReader("g", eager)}
		w.runMixed(old, nil)
		equal(t, "generation", old[0].generation, old[1].generation)
		equal(t, "commit", w.commit("g", "t", 0, 42, by(old[0].id, old[0].generation)), errcode.None)
		before := old[0].generation

		first := w.reader("g", "n0", "t")
		w.runMixed(old, []*reader{first})
		equal(t, "type", w.typeOf("g"), "consumer")
		if first.epoch <= before {
			t.Fatalf("epoch %d after generation %d", first.epoch, before)
		}
		w.failover(0)
		for i := range old {
			w.leave("g", [2]string{old[i].id, ""})
		}
		second := w.reader("g", "n1", "t")
		w.runMixed(nil, []*reader{first, second})
		equal(t, "shares", [2]int{len(first.owns["t"]), len(second.owns["t"])}, [2]int{2, 2})
		equal(t, "offset", w.committed("g", "t", 0), 42)

		back := []*classicReader{w.classicReader("g", eager), w.classicReader("g", eager)}
		first.leave(-1)
		w.runMixed(back[:1], []*reader{second})
		equal(t, "type", w.typeOf("g"), "consumer")
		epoch := second.epoch
		second.leave(-1)
		equal(t, "type without new members", w.typeOf("g"), "classic")
		w.runMixed(back, nil)
		if back[0].generation <= epoch {
			t.Fatalf("generation %d after epoch %d", back[0].generation, epoch)
		}
		equal(t, "offset", w.committed("g", "t", 0), 42)
		w.checkLog()
		w.checkMachine()
	}
}

// runMixed lets all consumers play until all partitions are read and nothing changes.
func (w *consumerWorld) runMixed(old []*classicReader, new []*reader) {
	w.t.Helper()
	for range 40 {
		records := len(w.log)
		for _, r := range old {
			r.play()
		}
		for _, r := range new {
			r.wantBeat(errcode.None)
		}
		w.checkOwners(old, new)
		w.sleep(time.Second)
		all := 0
		for _, r := range old {
			all += len(r.owns["t"])
		}
		for _, r := range new {
			all += len(r.owns["t"])
		}
		if len(w.log) == records && all == int(w.topics.sizes["t"]) {
			return
		}
	}
	w.t.Fatalf("the group does not settle: %+v", w.describeConsumers("g"))
}

// checkOwners holds that no partition is read twice.
func (w *consumerWorld) checkOwners(old []*classicReader, new []*reader) {
	w.t.Helper()
	owners := map[int32]string{}
	add := func(id string, list []int32) {
		for _, p := range list {
			if owners[p] != "" {
				w.t.Fatalf("partition %d is read by %s and %s", p, owners[p], id)
			}
			owners[p] = id
		}
	}
	for _, r := range old {
		add(r.id, r.owns["t"])
	}
	for _, r := range new {
		add(r.id, r.owns["t"])
	}
}

func TestGroupsThatCannotBeUpgraded(t *testing.T) {
	for name, prepare := range map[string]func(w *consumerWorld){
		"another type": func(w *consumerWorld) {
			_, token := w.joinTwice("g", protocolType("connect"))
			w.sleep(10 * time.Second)
			r := w.wantJoin(token, errcode.None)
			w.wantCode(w.sync("g", r.MemberID, r.Generation, func(r *kmsg.SyncGroupRequest) { r.ProtocolType = kmsg.StringPtr("connect") }), errcode.None)
		},
		"own assignor": func(w *consumerWorld) {
			_, token := w.joinTwice("g")
			w.sleep(10 * time.Second)
			r := w.wantJoin(token, errcode.None)
			a := kmsg.NewConsumerMemberAssignment()
			a.UserData = []byte("tasks")
			w.wantSync(w.sync("g", r.MemberID, r.Generation, assign(r.MemberID, string(a.AppendTo(nil)))), errcode.None, string(a.AppendTo(nil)))
		},
		"off":       func(w *consumerWorld) { w.stableConsumers(); w.s.cfg.Upgrade = false },
		"too large": func(w *consumerWorld) { w.stableConsumers(); w.settings.MaxSize = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			w := newConsumerWorld(t)
			prepare(w)
			w.reader("g", "a", "t").wantBeat(errcode.GroupIDNotFound)
			w.wantState("g", Stable)
			w.checkMachine()
		})
	}
}

// stableConsumers makes a classic group of one member that reads t.
func (w *consumerWorld) stableConsumers() *classicReader {
	w.t.Helper()
	r := w.classicReader("g", true)
	w.runMixed([]*classicReader{r}, nil)
	return r
}

// An upgrade that the log refuses leaves the classic group as it was.
func TestARefusedUpgrade(t *testing.T) {
	w := newConsumerWorld(t)
	r := w.stableConsumers()
	w.reject = errcode.CoordinatorNotAvailable
	w.reader("g", "a", "t").wantBeat(errcode.CoordinatorLoadInProgress)
	equal(t, "type", w.typeOf("g"), "classic")
	w.checkMachine()
	r.play()
	equal(t, "its partitions", len(r.owns["t"]), 4)

	// The same for the way back.
	a := w.reader("g", "a", "t")
	w.runMixed([]*classicReader{r}, []*reader{a})
	req := a.request()
	req.MemberEpoch = -1
	w.reject = errcode.CoordinatorNotAvailable
	equal(t, "leave", w.send(req).ErrorCode, errcode.CoordinatorLoadInProgress)
	equal(t, "type", w.typeOf("g"), "consumer")
	w.checkMachine()
	w.checkLog()
	w.runMixed([]*classicReader{r}, []*reader{a})
}

// A member that owes its SyncGroup when the log refuses an upgrade still has a deadline for it.
func TestARefusedUpgradeKeepsTheDeadlineForSyncs(t *testing.T) {
	w := newConsumerWorld(t)
	a, b := w.classicReader("g", true), w.classicReader("g", true)
	a.play()
	b.play()
	w.sleep(10 * time.Second) // both have joined
	leader, owes := a, b
	if w.joined(a.token).LeaderID != w.joined(a.token).MemberID {
		leader, owes = b, a
	}
	joined := w.joined(owes.token)
	leader.play()
	w.wantState("g", Stable)
	w.reject = errcode.CoordinatorNotAvailable
	w.reader("g", "new", "t").wantBeat(errcode.CoordinatorLoadInProgress)
	w.wantState("g", Stable)
	w.checkMachine()
	for range 3 { // the rebalance timeout
		leader.play()
		equal(t, "heartbeat", w.heartbeat("g", joined.MemberID, joined.Generation), errcode.None)
		w.sleep(5 * time.Second)
	}
	equal(t, "heartbeat after the deadline", w.heartbeat("g", joined.MemberID, joined.Generation), errcode.UnknownMemberID)
}

// An empty group takes the type of the first member that comes, and its numbers never fall.
func TestEmptyGroupsChangeTheirType(t *testing.T) {
	w := newConsumerWorld(t)
	r := w.stableConsumers()
	w.leave("g", [2]string{r.id, ""})
	generation := r.generation
	a := w.reader("g", "a", "t")
	a.wantBeat(errcode.None)
	equal(t, "type", w.typeOf("g"), "consumer")
	if a.epoch <= generation {
		t.Errorf("epoch %d after generation %d", a.epoch, generation)
	}
	a.leave(-1)
	r = w.classicReader("g", true)
	w.runMixed([]*classicReader{r}, nil)
	equal(t, "type", w.typeOf("g"), "classic")
	if r.generation <= a.epoch {
		t.Errorf("generation %d after epoch %d", r.generation, a.epoch)
	}
	w.checkLog()
	w.checkMachine()
}

// A static member of the classic protocol takes the place of the last one of the new protocol. The group is settled, and no member has to
// join again.
func TestAClassicMemberReplacesTheLastNewOne(t *testing.T) {
	w := newConsumerWorld(t)
	a := w.reader("g", "a", "t")
	a.instance = "i"
	other := w.classicReader("g", false)
	w.runMixed([]*classicReader{other}, []*reader{a})
	had := a.owns["t"]
	r := w.classicReader("g", false)
	r.instance = "i"
	r.join()
	equal(t, "type", w.typeOf("g"), "classic")
	w.wantState("g", Stable)
	equal(t, "the other's heartbeat", w.heartbeat("g", other.id, other.generation), errcode.None)
	r.play()
	if len(r.owns["t"]) != len(had) || r.owns["t"][0] != had[0] {
		t.Errorf("has %v, the one before had %v", r.owns["t"], had)
	}
	w.checkLog()
	w.checkMachine()
}

// A member that is behind when its group becomes classic is asked to join again, and may commit before: its partitions are not lost.
func TestMembersThatAreBehindWhenTheirGroupBecomesClassic(t *testing.T) {
	w := newConsumerWorld(t)
	r, a, b := w.classicReader("g", false), w.reader("g", "a", "t"), w.reader("g", "b", "t")
	w.runMixed([]*classicReader{r}, []*reader{a, b})
	a.leave(-1)
	b.leave(-1)
	equal(t, "type", w.typeOf("g"), "classic")
	equal(t, "heartbeat", w.heartbeat("g", r.id, r.generation), errcode.RebalanceInProgress)
	equal(t, "commit", w.commit("g", "t", r.owns["t"][0], 5, by(r.id, r.generation)), errcode.None)
	equal(t, "heartbeat of an older epoch", w.heartbeat("g", r.id, r.generation-1), errcode.IllegalGeneration)
	before := r.generation
	w.runMixed([]*classicReader{r}, nil)
	equal(t, "heartbeat after the new generation", w.heartbeat("g", r.id, before), errcode.IllegalGeneration)
}

// The last new member is replaced by a classic one while the others are behind: that one waits for them. If the log refuses the change,
// it hears so.
func TestAReplacementThatMustWait(t *testing.T) {
	for _, refused := range []bool{false, true} {
		w := newConsumerWorld(t)
		a, other := w.reader("g", "a", "t"), w.classicReader("g", false)
		a.instance = "i"
		w.runMixed([]*classicReader{other}, []*reader{a})
		w.setTopic("t", 5)
		a.wantBeat(errcode.None) // a new epoch, which the other does not know
		if refused {
			w.reject = errcode.CoordinatorNotAvailable
		}
		r := w.classicReader("g", false)
		r.instance = "i"
		r.join()
		if refused {
			w.wantJoin(r.token, errcode.CoordinatorNotAvailable)
			equal(t, "type", w.typeOf("g"), "consumer")
			w.runMixed([]*classicReader{other}, []*reader{a})
			continue
		}
		equal(t, "the replacement waits", w.waits(r.token), true)
		w.checkMachine()
		w.runMixed([]*classicReader{r, other}, nil)
		equal(t, "type", w.typeOf("g"), "classic")
	}
}

// What Kafka's own tests ask of the two protocols side by side.
func TestClassicRequestsToConsumers(t *testing.T) {
	w := newConsumerWorld(t)
	a := w.reader("g", "a", "t")
	a.instance = "i"
	a.wantBeat(errcode.None)
	w.wantJoin(w.join("g", protocols("range", "")), errcode.MemberIDRequired) // before anybody reads what it subscribes to
	w.settings.Mixed = false
	w.wantJoin(w.join("g"), errcode.InconsistentGroupProtocol)
	w.settings.Mixed = true

	b := w.reader("g", "b", "t")
	b.wantBeat(errcode.None)
	a.wantBeat(errcode.None) // is asked to give up half, and has it still
	for _, m := range w.describeConsumers("g").Members {
		if m.MemberID == "a" {
			equal(t, "partitions of a", len(m.Assignment.TopicPartitions[0].Partitions), 4)
		}
	}
	r := w.leave("g", [2]string{"", "i"}, [2]string{"b", ""}, [2]string{"c", ""}) // an administrator removes members
	equal(t, "removed", [3]int16{r.Members[0].ErrorCode, r.Members[1].ErrorCode, r.Members[2].ErrorCode}, [3]int16{errcode.None, errcode.None, errcode.UnknownMemberID})
	equal(t, "state", w.describeConsumers("g").State, "Empty")
}
