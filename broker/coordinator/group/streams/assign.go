package streams

import (
	"maps"
	"slices"
	"time"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/coordinator/group/tasks"
	"millrace/broker/coordinator/group/topology"
)

// Assignment is the computation of a new target for each member. It works on a snapshot.
type Assignment struct {
	id            string // group id
	epoch         int32
	standbys      int
	subtopologies []topology.ConfiguredSubtopology // none until the topology's topics are ready
	members       []snapped
	moves         []move
}

// move is a new target of a member, with its encoded record.
type move struct {
	member  string
	target  *record.StreamsTarget
	encoded coordinator.Record
}

// assign computes new targets if the target epoch is behind the group's epoch: at once if the group is small, else as a job. late is
// the reason if that must wait, else "".
func (g *Group) assign(s *Step) (late string) {
	if g.joined > 0 && s.Now.Before(g.delay) {
		g.wakeAt(g.delay)
		return "Assignment delayed due to the configured initial rebalance delay."
	}
	g.delay = time.Time{}
	if g.joined == 0 {
		g.job = nil // its result is for members that have left
	}
	if g.Epoch() == g.targetEpoch() || g.job != nil {
		return ""
	}
	if due := g.assigned.Add(s.Settings.AssignmentInterval); !g.assigned.IsZero() && g.joined > 0 && s.Now.Before(due) {
		g.wakeAt(due)
		return "Assignment delayed due to the configured assignment interval."
	}
	a := &Assignment{id: g.id, epoch: g.Epoch(), standbys: s.Settings.Standbys, subtopologies: g.configure(s).Subtopologies, members: g.snap()}
	if g.joined == 0 || a.work() <= s.Settings.InlineWork {
		a.Run()
		g.install(s, a)
		return ""
	}
	g.job, s.Job = a, a
	s.OnUndo(func() { g.job = nil })
	return ""
}

// work estimates the cost of the assignment, in the unit of Settings.InlineWork.
func (a *Assignment) work() int {
	n := len(a.members)
	for i := range a.subtopologies {
		s := &a.subtopologies[i]
		if n += int(s.Tasks); s.Stateful {
			n += int(s.Tasks) * min(a.standbys, len(a.members))
		}
	}
	return n
}

// Done applies the result of a job, unless the group has been empty since the job began.
func (g *Group) Done(s *Step, a *Assignment) {
	if g.job != a {
		return
	}
	g.remember(s)
	g.job = nil
	g.install(s, a)
	g.assign(s)
}

// install writes the computed targets, then their epoch. Members may have joined, left or changed since the computation began. That
// has begun a new epoch, so another assignment will follow.
func (g *Group) install(s *Step, a *Assignment) {
	for _, to := range a.moves {
		if g.member(to.member) != nil {
			s.WriteEncoded(g.apply, a.key(to.member), to.target, to.encoded)
		}
	}
	g.write(s, record.KindStreamsTargetEpoch, "", &record.TargetEpoch{Epoch: a.epoch, Time: s.Now.UnixMilli()})
	g.assigned = s.Now
	if g.joined == 0 {
		g.assigned = time.Time{} // the interval does not apply to the next member
	}
}

func (a *Assignment) key(member string) record.Key {
	return record.Key{Kind: record.KindStreamsTarget, Group: a.id, Of: member}
}

// Run computes the targets. It may be called on any goroutine.
func (a *Assignment) Run() {
	if len(a.members) == 0 {
		return
	}
	sortSnapped(a.members)
	members := make([]tasks.Member, len(a.members))
	for i := range a.members {
		members[i] = a.members[i].assignable()
	}
	subs := make([]tasks.Subtopology, len(a.subtopologies))
	for i := range subs {
		s := &a.subtopologies[i]
		subs[i] = tasks.Subtopology{ID: s.ID, Tasks: s.Tasks, Stateful: s.Stateful}
	}
	targets := tasks.Assign(members, subs, a.standbys)
	for _, m := range a.members {
		to := targets[m.id]
		t := &record.StreamsTarget{Tasks: record.TaskSet{Active: listOf(to.Active), Standby: listOf(to.Standby), Warmup: listOf(to.Warmup)}}
		if m.target == nil || !m.target.Tasks.Equal(&t.Tasks) {
			a.moves = append(a.moves, move{m.id, t, record.Encode(a.key(m.id), t)})
		}
	}
}

// assignable returns the member as the assignor needs it.
func (m *snapped) assignable() tasks.Member {
	has, tags := m.wants(), make(map[string]string, len(m.sub.Tags))
	for _, t := range m.sub.Tags {
		tags[t.Name] = t.Value
	}
	return tasks.Member{
		ID: m.id, Process: m.sub.ProcessID, Instance: m.sub.InstanceID, Rack: m.sub.RackID, Tags: tags,
		Active: setOf(has.Active), Standby: setOf(has.Standby), Warmup: setOf(has.Warmup),
	}
}

func setOf(t record.Tasks) tasks.Set {
	set := tasks.Set{}
	for _, x := range t {
		set[x.Subtopology] = append(set[x.Subtopology], x.Partition)
	}
	return set
}

// listOf returns the tasks of a set, whose numbers must be ascending and distinct.
func listOf(set tasks.Set) record.Tasks {
	n := 0
	for _, partitions := range set {
		n += len(partitions)
	}
	list := slices.Grow(record.Tasks(nil), n)
	for _, id := range slices.Sorted(maps.Keys(set)) {
		for _, p := range set[id] {
			list = append(list, record.Task{Subtopology: id, Partition: p})
		}
	}
	return list
}
