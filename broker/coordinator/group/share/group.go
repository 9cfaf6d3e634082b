package share

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/topicset"
)

// Settings has the configuration of a group.
type Settings struct {
	SessionTimeout    time.Duration
	HeartbeatInterval time.Duration
	MaxSize           int
}

// Group is one share group.
type Group struct {
	id string

	// What the records say. Only apply changes it.
	epoch   *record.ShareEpoch // nil if the group has no record yet
	members map[string]*member
	states  map[record.TopicID]map[int32]*record.ShareState // each topic has at least one

	// Derived from the records.
	seats    []*member // nil for a free seat
	names    topicset.Set[subscribers]
	hashed   uint64 // revision of names that lastHash and the turns belong to
	lastHash int64

	wake time.Time // when Tick must be called; zero means never
}

type place struct {
	topic     record.TopicID
	partition int32
}

type member struct {
	id     string
	sub    *record.ShareMember
	seat   int                            // index in Group.seats
	topics []*topicset.Topic[subscribers] // those of sub

	liveness
}

// liveness has the state of a member that is in no record.
type liveness struct {
	session time.Time // when the session expires
	// told is the last epoch that the member got in an answer, and before the one before that. Both are 0 after a load.
	told, before int32
}

// New returns a group without members. It can be used for Replay too.
func New(id string) *Group {
	return &Group{id: id, members: map[string]*member{}, states: map[record.TopicID]map[int32]*record.ShareState{}}
}

// ID returns the group's id.
func (g *Group) ID() string { return g.id }

// Len returns the number of members.
func (g *Group) Len() int { return len(g.members) }

// Epoch returns the group's epoch. As in Kafka it is 1 until the first member joins.
func (g *Group) Epoch() int32 {
	if g.epoch == nil {
		return 1
	}
	return g.epoch.Epoch
}

// HasRecord reports whether the group has its epoch record, without which it does not exist.
func (g *Group) HasRecord() bool { return g.epoch != nil }

// Wake returns when Tick must be called; zero means never.
func (g *Group) Wake() time.Time { return g.wake }

func (g *Group) wakeAt(at time.Time) {
	if g.wake.IsZero() || at.Before(g.wake) {
		g.wake = at
	}
}

// Step is one change of one group, with its arguments and results.
type Step struct {
	Now      time.Time
	Topics   consumer.Topics
	Settings *Settings

	record.Changes
}

// write changes the state and adds its record to the step. A nil value is a tombstone.
func (g *Group) write(s *Step, kind record.Kind, of string, v record.Value) {
	s.Write(g.apply, record.Key{Kind: kind, Group: g.id, Of: of}, v)
}

// TakeBack undoes a step that the log has refused.
func (g *Group) TakeBack(s *Step, now time.Time) {
	s.Undo(g.apply)
	g.wakeAt(now.Add(record.RetryPause))
}

// apply applies a record to the state, and returns the previous value of its key. A nil value is a tombstone.
func (g *Group) apply(k record.Key, v record.Value) (was record.Value) {
	switch k.Kind {
	case record.KindShareEpoch:
		if g.epoch != nil {
			was = g.epoch
		}
		g.epoch, _ = v.(*record.ShareEpoch)
	case record.KindShareMember:
		if m := g.members[k.Of]; m != nil {
			was = m.sub
		}
		sub, _ := v.(*record.ShareMember)
		g.setMember(k.Of, sub)
	case record.KindShareState:
		topic, partition, _ := record.CutPartitionKey(k.Of)
		p := place{topic, partition}
		was = record.OrNil(g.state(p))
		st, _ := v.(*record.ShareState)
		g.setState(p, st)
	}
	return was
}

// Replay applies a record of the log.
func (g *Group) Replay(k record.Key, value []byte) error {
	if _, _, ok := record.CutPartitionKey(k.Of); k.Kind == record.KindShareState && !ok {
		return fmt.Errorf("%w: key of a partition", record.ErrCorrupt)
	}
	if value == nil {
		g.apply(k, nil)
		return nil
	}
	v, err := record.DecodeValue(k, value)
	if err == nil {
		g.apply(k, v)
	}
	return err
}

// Loaded must be called after Replay. All sessions start again.
func (g *Group) Loaded(s *Step) {
	for _, m := range g.members {
		m.session = s.Now.Add(s.Settings.SessionTimeout)
		g.wakeAt(m.session)
	}
}

// Tick removes the members whose session has expired, in one step.
func (g *Group) Tick(s *Step) {
	g.wake = time.Time{}
	var gone []string
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		if m := g.members[id]; s.Now.Before(m.session) {
			g.wakeAt(m.session)
		} else {
			gone = append(gone, id)
		}
	}
	g.remove(s, gone)
}

// remove removes members, with one new epoch for all.
func (g *Group) remove(s *Step, ids []string) {
	if len(ids) == 0 {
		return
	}
	g.write(s, record.KindShareEpoch, "", &record.ShareEpoch{Epoch: g.Epoch() + 1, Hash: g.epoch.Hash})
	for _, id := range ids {
		was := g.members[id].liveness
		s.OnUndo(func() { g.members[id].liveness = was })
		g.write(s, record.KindShareMember, id, nil)
	}
}

// Delete removes all records of the group. The group's own record must be the last one.
func (g *Group) Delete(s *Step) {
	for _, topic := range g.topics() {
		g.forget(s, topic)
	}
	for _, id := range slices.Sorted(maps.Keys(g.members)) {
		g.write(s, record.KindShareMember, id, nil)
	}
	if g.epoch != nil {
		g.write(s, record.KindShareEpoch, "", nil)
	}
}
