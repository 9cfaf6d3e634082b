package streams

import (
	"cmp"
	"slices"
	"time"

	"millrace/broker/coordinator/group/record"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// owned has the tasks that a member claims to have.
type owned struct {
	known bool // false if the request has no task fields
	tasks record.TaskSet
}

func ownedBy(req *kmsg.StreamsGroupHeartbeatRequest) owned {
	if req.ActiveTasks == nil || req.StandbyTasks == nil || req.WarmupTasks == nil {
		return owned{}
	}
	return owned{true, record.TaskSet{Active: tasksOf(req.ActiveTasks), Standby: tasksOf(req.StandbyTasks), Warmup: tasksOf(req.WarmupTasks)}}
}

// tasksOf returns the tasks of a list in a request. It sorts the subtopologies and their partitions first, which is much faster than to
// sort the tasks, and leaves only repetitions to SortTasks.
func tasksOf(list []kmsg.TaskIDs) record.Tasks {
	tasks := slices.Grow([]record.Task(nil), countTasks(list))
	var partitions []int32
	for _, ids := range slices.SortedFunc(slices.Values(list), func(a, b kmsg.TaskIDs) int { return cmp.Compare(a.SubtopologyID, b.SubtopologyID) }) {
		partitions = append(partitions[:0], ids.Partitions...)
		slices.Sort(partitions)
		for _, p := range partitions {
			tasks = append(tasks, record.Task{Subtopology: ids.SubtopologyID, Partition: p})
		}
	}
	return record.SortTasks(tasks)
}

func countTasks(list []kmsg.TaskIDs) (n int) {
	for i := range list {
		n += len(list[i].Partitions)
	}
	return n
}

// without reports whether the member confirms that it has none of these tasks.
func (o owned) without(s *record.TaskSet) bool {
	return o.known && !slices.ContainsFunc(s.Active, o.tasks.Active.Finder()) && !slices.ContainsFunc(s.Standby, o.tasks.Standby.Finder()) &&
		!slices.ContainsFunc(s.Warmup, o.tasks.Warmup.Finder())
}

// within reports whether the member claims only these tasks.
func (o owned) within(s *record.TaskSet) bool {
	all := func(have, of record.Tasks) bool {
		found := of.Finder()
		return !slices.ContainsFunc(have, func(t record.Task) bool { return !found(t) })
	}
	return all(o.tasks.Active, s.Active) && all(o.tasks.Standby, s.Standby) && all(o.tasks.Warmup, s.Warmup)
}

// are reports whether the member claims exactly these tasks.
func (o owned) are(s *record.TaskSet) bool {
	return o.within(s) && len(o.tasks.Active) == len(s.Active) && len(o.tasks.Standby) == len(s.Standby) && len(o.tasks.Warmup) == len(s.Warmup)
}

// reconcile moves a member one step closer to its target.
func (g *Group) reconcile(s *Step, m *member, o owned) {
	next := g.next(m, o)
	if next == m.current {
		return
	}
	g.write(s, record.KindStreamsCurrent, m.id, next)
	id, was := m.id, m.revoke
	s.OnUndo(func() {
		if back := g.members[id]; back != nil {
			back.revoke = was // but its session goes on: it has sent a heartbeat
		}
	})
	m.revoke = time.Time{}
	if next.State == record.Revoking {
		m.revoke = s.Now.Add(m.rebalanceTimeout())
		g.wakeAt(m.revoke)
	}
}

// next returns the new current state of a member. It returns m.current if nothing changes.
func (g *Group) next(m *member, o owned) *record.StreamsCurrent {
	c, epoch := m.at(), g.targetEpoch()
	switch {
	case c.State == record.Revoking && !o.without(&c.Revoking):
		return m.current // even if the new target has the revoked tasks again, because the member may have stopped them
	case c.State == record.Stable && c.Epoch == epoch && m.current != nil:
		return m.current
	}
	want := m.wants()
	var keep, drop, add record.TaskSet
	held := false
	for i, role := range [...]struct{ has, want, keep, drop, add *record.Tasks }{
		{&c.Assigned.Active, &want.Active, &keep.Active, &drop.Active, &add.Active},
		{&c.Assigned.Standby, &want.Standby, &keep.Standby, &drop.Standby, &add.Standby},
		{&c.Assigned.Warmup, &want.Warmup, &keep.Warmup, &drop.Warmup, &add.Warmup},
	} {
		*role.keep, *role.drop = role.has.Split(role.want.Finder())
		_, missing := role.want.Split(role.keep.Finder())
		free, taken := missing.Split(func(t record.Task) bool { return g.holders.free(m, t, i == 0) })
		*role.add, held = free, held || len(taken) > 0
	}
	if !drop.Empty() && !o.without(&drop) {
		return &record.StreamsCurrent{Epoch: c.Epoch, Previous: c.Epoch, State: record.Revoking, Assigned: keep, Revoking: drop}
	}
	next := &record.StreamsCurrent{Epoch: epoch, Previous: c.Epoch, State: record.Stable, Assigned: record.TaskSet{
		Active: keep.Active.Union(add.Active.Assigned(epoch)), Standby: keep.Standby.Union(add.Standby), Warmup: keep.Warmup.Union(add.Warmup),
	}}
	if held {
		next.State = record.Waiting
	}
	if m.current != nil && next.Epoch == c.Epoch && next.State == c.State && add.Empty() && drop.Empty() && c.Revoking.Empty() {
		return m.current
	}
	return next
}
