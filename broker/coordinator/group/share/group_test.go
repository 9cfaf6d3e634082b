package share

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// topics are those of a test: name and number of partitions.
type topics struct {
	version uint64
	of      map[string]int32
}

func topicID(name string) (id record.TopicID) {
	copy(id[:], name)
	return id
}

func (t *topics) Version() uint64 { return t.version }

func (t *topics) Topic(name string) (record.TopicID, int32, bool) {
	n, ok := t.of[name]
	return topicID(name), n, ok
}

func (t *topics) Name(id record.TopicID) (string, bool) {
	for name := range t.of {
		if topicID(name) == id {
			return name, true
		}
	}
	return "", false
}

func (t *topics) Each(f func(string) bool) {
	for name := range t.of {
		if !f(name) {
			return
		}
	}
}

// world is a group with its log.
type world struct {
	*Group
	t      *testing.T
	now    time.Time
	topics topics
	log    []coordinator.Record
}

func newWorld(t *testing.T) *world {
	return &world{Group: New("g"), t: t, now: time.Unix(1000, 0), topics: topics{1, map[string]int32{"a": 4, "b": 1}}}
}

func (w *world) step(f func(*Step)) {
	s := &Step{Now: w.now, Topics: &w.topics, Settings: &Settings{SessionTimeout: 45 * time.Second, HeartbeatInterval: 5 * time.Second, MaxSize: 5}}
	f(s)
	w.log = append(w.log, s.Records...)
}

// reload is a failover: the group is made from its log.
func (w *world) reload() {
	w.t.Helper()
	w.Group = New("g")
	for _, r := range w.log {
		k, err := record.DecodeKey(r.Key)
		if err == nil {
			err = w.Replay(k, r.Value)
		}
		if err != nil {
			w.t.Fatal(err)
		}
	}
	w.step(w.Loaded)
}

// beat sends a heartbeat and returns what the member reads, as text; - stands for "as before".
func (w *world) beat(code int16, member string, epoch int32, topics ...string) (got string, next int32) {
	w.t.Helper()
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID, req.MemberID, req.MemberEpoch, req.SubscribedTopicNames = "g", member, epoch, topics
	got = "-"
	w.step(func(s *Step) {
		refused := Check(req)
		var resp *kmsg.ShareGroupHeartbeatResponse
		if refused == nil {
			resp, refused = w.Heartbeat(s, consumer.Client{ID: "c", Host: "/h"}, req)
		}
		if refused == nil {
			refused = &consumer.Refusal{}
		}
		if refused.Code != code {
			w.t.Errorf("%s in epoch %d: error code %d %s, want %d", member, epoch, refused.Code, refused.Message, code)
		}
		if resp == nil {
			return
		}
		next = resp.MemberEpoch
		if resp.Assignment != nil {
			got = ""
			for _, p := range resp.Assignment.TopicPartitions {
				got += fmt.Sprintf("%s%v", string(p.TopicID[:1]), p.Partitions)
			}
		}
	})
	return got, next
}

func (w *world) want(got, want string) {
	w.t.Helper()
	if got != want {
		w.t.Errorf("reads %q, want %q", got, want)
	}
}

func TestMembersShareThePartitions(t *testing.T) {
	w := newWorld(t)
	got, e := w.beat(0, "m", 0, "a")
	w.want(got, "a[0 1 2 3]")
	got, _ = w.beat(0, "m", e)
	w.want(got, "-")
	got, _ = w.beat(0, "n", 0, "b", "a")
	w.want(got, "a[1 3]b[0]")
	got, e = w.beat(0, "m", e)
	w.want(got, "a[0 2]")
	w.reload()
	got, _ = w.beat(0, "m", e)
	w.want(got, "-")
	w.topics = topics{2, map[string]int32{"a": 5, "b": 1}}
	got, e2 := w.beat(0, "m", e)
	w.want(got, "a[0 2 4]")
	got, _ = w.beat(0, "m", e) // the answer was lost
	w.want(got, "a[0 2 4]")
	w.beat(errcode.FencedMemberEpoch, "m", e-1)
	w.beat(0, "n", -1)
	got, _ = w.beat(0, "m", e2)
	w.want(got, "a[0 1 2 3 4]")
}

func TestMoreMembersThanPartitions(t *testing.T) {
	w := newWorld(t)
	for _, m := range []string{"m", "n", "o", "p", "q"} {
		got, _ := w.beat(0, m, 0, "b")
		w.want(got, "b[0]")
	}
	w.beat(errcode.GroupMaxSizeReached, "r", 0, "b")
	w.beat(errcode.UnknownMemberID, "r", 3)
	w.beat(errcode.InvalidRequest, "r", 0)
	w.beat(errcode.InvalidRequest, "r", -2, "b")
}

func TestSilentMembersLeaveInOneStep(t *testing.T) {
	w := newWorld(t)
	w.beat(0, "m", 0, "a")
	w.beat(0, "n", 0, "a")
	w.now = w.now.Add(44 * time.Second)
	_, e := w.beat(0, "o", 0, "a")
	w.now = w.now.Add(time.Second)
	w.step(w.Tick)
	if w.Len() != 1 || w.Epoch() != e+1 || !w.Wake().Equal(w.now.Add(44*time.Second)) {
		t.Errorf("%d members in epoch %d, %v", w.Len(), w.Epoch(), w.Wake())
	}
}

func (w *world) load(code int16, topic string, partition, leaderEpoch int32) (st *record.ShareState) {
	w.t.Helper()
	w.step(func(s *Step) {
		var got int16
		if st, got = w.LoadState(s, topicID(topic), partition, leaderEpoch); got != code {
			w.t.Errorf("%s-%d for epoch %d: error code %d, want %d", topic, partition, leaderEpoch, got, code)
		}
	})
	return st
}

func (w *world) save(code int16, partition int32, next record.ShareState) {
	w.t.Helper()
	w.step(func(s *Step) {
		if got := w.SaveState(s, topicID("a"), partition, &next); got != code {
			w.t.Errorf("%+v: error code %d, want %d", next, got, code)
		}
	})
}

func TestOnlyTheNewestLeaderSaves(t *testing.T) {
	w := newWorld(t)
	w.beat(0, "m", 0, "a")
	if st := w.load(0, "a", 1, 7); st.Start != ByPolicy || st.LeaderEpoch != 7 {
		t.Errorf("%+v", st)
	}
	w.load(errcode.UnknownTopicOrPartition, "a", 4, 7)
	w.load(errcode.UnknownTopicOrPartition, "x", 0, 7)
	saved := record.ShareState{LeaderEpoch: 7, Write: 3, Start: 10, Runs: []record.ShareRun{{First: 12, Last: 13, State: 2}}}
	w.save(0, 1, saved)
	saved.Write = 2
	w.save(errcode.InvalidRequest, 1, saved) // it was on its way for longer than the next one
	w.reload()
	if st := w.load(0, "a", 1, 8); st.Start != 10 || len(st.Runs) != 1 || st.Write != 0 {
		t.Errorf("%+v", st)
	}
	saved.Write = 4
	w.save(errcode.FencedLeaderEpoch, 1, saved)
	w.load(errcode.FencedLeaderEpoch, "a", 1, 7)
	if st := w.load(0, "a", 2, 1); st.Start != ByPolicy {
		t.Errorf("%+v", st)
	}
	w.topics.of["a"]++
	if st := w.load(0, "a", 4, 1); st.Start != 0 {
		t.Errorf("a partition that the topic got later is read from %d on", st.Start)
	}
}

func TestAdministratorsSetOffsetsOfEmptyGroups(t *testing.T) {
	w := newWorld(t)
	w.beat(0, "m", 0, "a")
	w.load(0, "a", 1, 7)
	set := func(code int16) {
		t.Helper()
		w.step(func(s *Step) {
			refused := w.SetStart(s, topicID("a"), 1, 99)
			if refused == nil {
				refused = &consumer.Refusal{}
			}
			if refused.Code != code {
				t.Errorf("error code %d, want %d", refused.Code, code)
			}
		})
	}
	set(errcode.NonEmptyGroup)
	w.beat(0, "m", -1)
	set(0)
	w.save(errcode.FencedStateEpoch, 1, record.ShareState{LeaderEpoch: 7, Write: 9, Start: 5})
	if st := w.load(0, "a", 1, 7); st.Start != 99 {
		t.Errorf("%+v", st)
	}
	w.step(func(s *Step) { w.Delete(s) })
	if w.reload(); w.HasRecord() || len(w.Offsets()) > 0 {
		t.Error("something is left")
	}
}

// A leader that missed the deletion of a group's offsets must not bring them back.
func TestDeletedOffsetsStayDeleted(t *testing.T) {
	for name, again := range map[string]func(w *world, s *Step){
		"read again": func(w *world, s *Step) { w.LoadState(s, topicID("a"), 0, 0) }, // partition 1 gets its state with this one
		"set":        func(w *world, s *Step) { w.SetStart(s, topicID("a"), 1, 3) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.beat(0, "m", 0, "a")
			w.load(0, "a", 1, 0)
			old := record.ShareState{LeaderEpoch: 0, Write: 1, Start: 10}
			w.save(0, 1, old)
			w.beat(0, "m", -1)
			w.step(func(s *Step) {
				if refused := w.Forget(s, topicID("a")); refused != nil {
					t.Fatal(refused)
				}
			})
			w.step(func(s *Step) { again(w, s) })
			old.Write = 2
			w.save(errcode.FencedLeaderEpoch, 1, old)
			w.reload()
			if st := w.load(0, "a", 1, 0); st.Start == 10 || st.LeaderEpoch != 0 {
				t.Errorf("%+v", st)
			}
		})
	}
}

// What the log refuses leaves no trace, and what it takes makes the same group again.
func TestRandomSteps(t *testing.T) {
	seed := testseed.Get(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	w := newWorld(t)
	for range 3000 {
		w.now = w.now.Add(time.Duration(rng.IntN(10)) * time.Second)
		id := string(rune('m' + rng.IntN(4)))
		before, log := copyOf(w.Group), len(w.log)
		var made *Step
		w.step(func(s *Step) {
			made = s
			req := kmsg.NewPtrShareGroupHeartbeatRequest()
			req.MemberID, req.MemberEpoch = id, int32(rng.IntN(3)-1)
			if req.MemberEpoch == 1 {
				req.MemberEpoch = w.Epoch()
			} else if req.MemberEpoch == 0 {
				req.SubscribedTopicNames = [][]string{{"a"}, {"b"}, {"a", "b"}}[rng.IntN(3)]
			}
			switch rng.IntN(4) {
			case 0:
				w.Tick(s)
			case 1:
				w.LoadState(s, topicID("a"), int32(rng.IntN(5)), int32(rng.IntN(9)))
			default:
				_, _ = w.Heartbeat(s, consumer.Client{}, req)
			}
		})
		if rng.IntN(3) == 0 {
			w.TakeBack(made, w.now)
			w.log = w.log[:log]
			if after := copyOf(w.Group); !reflect.DeepEqual(after, before) {
				t.Fatalf("taken back:\n%+v\nwas\n%+v", after, before)
			}
		}
		if rng.IntN(50) == 0 {
			before := copyOf(w.Group)
			w.reload()
			if after := copyOf(w.Group); !slices.Equal(after.ids, before.ids) || after.epoch != before.epoch || !reflect.DeepEqual(after.offsets, before.offsets) {
				t.Fatalf("loaded:\n%+v\nwas\n%+v", after, before)
			}
		}
	}
}

type copied struct {
	ids     []string
	members []member
	epoch   int32
	offsets []Offset
}

func copyOf(g *Group) (c copied) {
	for _, id := range []string{"m", "n", "o", "p"} {
		if m := g.members[id]; m != nil {
			c.ids, c.members = append(c.ids, id), append(c.members, member{id: m.id, sub: m.sub, liveness: m.liveness})
		}
	}
	c.epoch, c.offsets = g.Epoch(), g.Offsets()
	return c
}
