package streams

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator/group/record"
)

// firstEpoch is the epoch of a group and of its target before the first change, as in Kafka.
const firstEpoch = 1

// Group is one streams group.
type Group struct {
	id string

	// What the records say. Only apply changes it.
	epoch    *record.StreamsEpoch // nil if the group has no record yet
	target   *record.TargetEpoch  // nil before the first assignment
	topology *record.Topology
	members  map[string]*member

	// Derived from the records.
	holders holders
	joined  int    // number of members with a StreamsMember record
	places  places // endpoints for queries of the application's state

	configured configured
	readers    map[string]string // id of the subtopology that reads a topic; nil if it must be computed
	job        *Assignment       // computation in progress; nil if there is none

	wake     time.Time // when Tick must be called; zero means never
	delay    time.Time // end of the initial rebalance delay; zero if there is none
	assigned time.Time // time of the last assignment; zero after a load and while the group is empty
	shutdown string    // id of the member that has requested a shutdown of the whole application; "" if none has
}

// member is one member. It exists as long as it has a record.
type member struct {
	snapped
	deadlines
	// told has the assignments that the member may have at present: the last confirmed one, then those that were sent since.
	told []telling
}

// snapped is a member's id and what its records say. Records are not modified, so a copy is a snapshot.
type snapped struct {
	id      string
	sub     *record.StreamsMember // nil if the member has left and only other records remain
	target  *record.StreamsTarget
	current *record.StreamsCurrent
}

// snap returns a snapshot of the members that have not left, in no order.
func (g *Group) snap() []snapped {
	list := make([]snapped, 0, g.joined)
	for _, m := range g.members {
		if m.sub != nil {
			list = append(list, m.snapped)
		}
	}
	return list
}

func sortSnapped(list []snapped) {
	slices.SortFunc(list, func(a, b snapped) int { return cmp.Compare(a.id, b.id) })
}

// telling is an assignment that was sent to a member in an answer.
type telling struct {
	epoch int32
	tasks *record.TaskSet // nil if unknown: sent before a load, or forgotten because of toldMax
}

// deadlines has the deadlines of a member. Zero means none.
type deadlines struct {
	session time.Time
	revoke  time.Time // for the confirmation that tasks are revoked
}

// New returns a group without members, which is ready for use and for Replay.
func New(id string) *Group {
	return &Group{id: id, members: map[string]*member{}, holders: holders{}}
}

// ID returns the group's id.
func (g *Group) ID() string { return g.id }

// Len returns the number of members.
func (g *Group) Len() int { return g.joined }

// Epoch returns the group's epoch.
func (g *Group) Epoch() int32 {
	if g.epoch == nil {
		return firstEpoch
	}
	return g.epoch.Epoch
}

func (g *Group) targetEpoch() int32 {
	if g.target == nil {
		return firstEpoch
	}
	return g.target.Epoch
}

// Emptied returns when the last member left, in Unix milliseconds; false if there are members.
func (g *Group) Emptied() (at int64, ok bool) {
	switch {
	case g.joined > 0:
		return 0, false
	case g.target == nil:
		return 0, true
	}
	return g.target.Time, true
}

// Wake returns when Tick must be called; zero means never.
func (g *Group) Wake() time.Time { return g.wake }

func (g *Group) wakeAt(at time.Time) {
	if !at.IsZero() && (g.wake.IsZero() || at.Before(g.wake)) {
		g.wake = at
	}
}

// member returns a member; nil if there is none.
func (g *Group) member(id string) *member {
	if m := g.members[id]; m != nil && m.sub != nil {
		return m
	}
	return nil
}

// sorted returns all members by id, also those that have left but still have records.
func (g *Group) sorted() []*member { return slices.SortedFunc(maps.Values(g.members), byID) }

func byID(a, b *member) int { return cmp.Compare(a.id, b.id) }

// at returns the member's current epoch, state and tasks.
func (m *snapped) at() *record.StreamsCurrent {
	if m.current == nil {
		return new(record.StreamsCurrent)
	}
	return m.current
}

func (m *snapped) wants() *record.TaskSet {
	if m.target == nil {
		return new(record.TaskSet)
	}
	return &m.target.Tasks
}

func (m *member) process() string {
	if m.sub == nil {
		return ""
	}
	return m.sub.ProcessID
}

// apply applies a record to the state, and returns the previous value of its key. A nil value is a tombstone.
func (g *Group) apply(k record.Key, v record.Value) (was record.Value) {
	switch k.Kind {
	case record.KindStreamsEpoch:
		was = record.OrNil(g.epoch)
		g.epoch, _ = v.(*record.StreamsEpoch)
	case record.KindStreamsTargetEpoch:
		was = record.OrNil(g.target)
		g.target, _ = v.(*record.TargetEpoch)
	case record.KindTopology:
		was = record.OrNil(g.topology)
		g.topology, _ = v.(*record.Topology)
		g.configured.forget()
		g.readers = nil
	default:
		m := g.members[k.Of]
		if m == nil {
			if v == nil {
				return nil
			}
			m = &member{snapped: snapped{id: k.Of}}
			g.members[k.Of] = m
		}
		was = g.applyMember(m, k.Kind, v)
		if m.sub == nil && m.target == nil && m.current == nil {
			delete(g.members, k.Of)
		}
	}
	return was
}

func (g *Group) applyMember(m *member, kind record.Kind, v record.Value) (was record.Value) {
	switch kind {
	case record.KindStreamsMember:
		was = record.OrNil(m.sub)
		g.count(m, -1)
		m.sub, _ = v.(*record.StreamsMember)
		g.count(m, 1)
	case record.KindStreamsTarget:
		was = record.OrNil(m.target)
		m.target, _ = v.(*record.StreamsTarget)
	case record.KindStreamsCurrent:
		was = record.OrNil(m.current)
		next, _ := v.(*record.StreamsCurrent)
		g.holders.move(m, m.current, next)
		m.current = next
		g.places.changed(m, true)
	}
	return was
}

func (g *Group) count(m *member, n int) {
	if m.sub != nil {
		g.joined += n
		g.places.changed(m, n > 0)
	}
}
