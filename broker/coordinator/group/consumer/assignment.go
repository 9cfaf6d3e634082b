package consumer

import (
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group/assign"
	"millrace/broker/coordinator/group/record"
)

// Assignment is the computation of a new target for each member. The targets are then installed in several steps if there
// are many.
type Assignment struct {
	id       string // group id
	epoch    int32
	compute  assign.Func
	topics   Topics
	regexes  map[string]*record.Regex
	seats    []seat
	computed bool
	moves    []move // targets that are not installed yet
}

// move is a new target of a member. It has the encoded record, because encoding thousands of records would block an event
// loop.
type move struct {
	member, instance string
	target           *record.Target
	encoded          coordinator.Record
	was              record.Value // target before the move
}

// Run implements Job.
func (a *Assignment) Run() {
	if a.computed {
		return
	}
	r := newResolver(a.topics, a.regexes)
	group := assign.Group{Partitions: r.partitions, Members: make([]assign.Member, len(a.seats))}
	for i := range a.seats {
		x := &a.seats[i]
		group.Members[i] = assign.Member{ID: x.of.id, InstanceID: x.instance, Topics: r.ids(x.sub), Target: x.target, Owned: x.owned}
	}
	a.computed, a.seats, a.regexes = true, nil, nil
	for i, target := range a.compute(&group) {
		if m := &group.Members[i]; !target.Equal(m.Target) {
			t := &record.Target{Partitions: target}
			a.moves = append(a.moves, move{m.ID, m.InstanceID, t, record.Encode(a.key(m.ID), t), nil})
		}
	}
}

func (a *Assignment) key(member string) record.Key {
	return record.Key{Kind: record.KindTarget, Group: a.id, Of: member}
}

// namesPerWork is the number of subscribed names that cost an assignor as much as one member or partition.
const namesPerWork = 4

// work estimates the cost of an assignment, in the unit of Settings.InlineWork.
func (g *Group) work(s *Step) int {
	names := 0
	for _, sub := range g.subscriptions {
		names += sub.members * (len(sub.topics) + len(g.found[sub.regex]))
	}
	return max(g.Len()+g.partitions(s.Topics), names/namesPerWork)
}

// assignor returns the assignor that most members prefer.
func (g *Group) assignor(s *Step) string {
	best := s.Settings.Assignors[0]
	for _, name := range s.Settings.Assignors {
		if g.assignors[name] > g.assignors[best] {
			best = name
		}
	}
	return best
}

// assign starts the computation of new targets if the group epoch is above the target epoch, and AssignmentInterval has
// passed since the last one. A small assignment is computed at once.
func (g *Group) assign(s *Step) {
	g.assignDue = time.Time{}
	if g.Epoch() == g.targetEpoch() || g.job != nil {
		return
	}
	if due := g.assignedAt.Add(s.Settings.AssignmentInterval); !g.assignedAt.IsZero() && g.Len() > 0 && s.Now.Before(due) {
		g.assignDue = due
		return
	}
	if g.awaitsHash() {
		g.write(s, record.KindEpoch, "", &record.Epoch{Epoch: g.Epoch(), Hash: g.hash(s.Topics)})
	}
	a := g.snapshot(s)
	if g.work(s) <= s.Settings.InlineWork || g.targetEpoch() == 0 {
		a.Run()
		g.install(s, a, len(a.moves))
		return
	}
	g.start(s, a)
}

// start starts the computation of an assignment, or the next step of its installation.
func (g *Group) start(s *Step, a *Assignment) {
	g.job = a
	s.Jobs = append(s.Jobs, a)
	s.OnUndo(func() { g.job = nil })
}

// snapshot returns the input for an assignor.
func (g *Group) snapshot(s *Step) *Assignment {
	return &Assignment{
		id: g.id, epoch: g.Epoch(), compute: assign.ByName[g.assignor(s)], seats: slices.Clone(g.roster), topics: s.Topics, regexes: maps.Clone(g.regexes),
	}
}

// install applies up to most of the computed targets, and the target epoch after the last one. Members may have joined, left
// or been replaced since the computation began. Joins and leaves have begun a new epoch, so another assignment will follow.
func (g *Group) install(s *Step, a *Assignment, most int) {
	moves := a.moves[:min(most, len(a.moves))]
	a.moves = a.moves[len(moves):]
	s.Records = slices.Grow(s.Records, len(moves)+1)
	for i := range moves {
		to := &moves[i]
		m := g.member(to.member)
		if m == nil {
			if m = g.statics[to.instance]; m == nil {
				continue
			}
			to.member, to.encoded = m.id, record.Encode(a.key(m.id), to.target)
		}
		to.was = g.applyMember(m, record.KindTarget, to.target)
		s.Records = append(s.Records, to.encoded)
	}
	mixed := g.mixed
	g.mixed = len(a.moves) > 0
	s.OnUndo(func() {
		g.mixed = mixed
		for i := range moves {
			if id := moves[i].member; g.members[id] != nil {
				g.apply(a.key(id), moves[i].was) // also removes a member that has joined in this step
			}
		}
	})
	if len(a.moves) > 0 {
		return
	}
	g.write(s, record.KindTargetEpoch, "", &record.TargetEpoch{Epoch: a.epoch, Time: s.Now.UnixMilli()})
	was := g.assignedAt
	s.OnUndo(func() { g.assignedAt = was })
	g.assignedAt = s.Now
	if g.Len() == 0 {
		g.assignedAt = time.Time{} // the next member to join need not wait for AssignmentInterval
	}
}
