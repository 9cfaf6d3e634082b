package streams

import (
	"slices"

	"millrace/broker/coordinator/group/record"
)

// holders has the members that have each task, by subtopology and partition.
type holders map[string]map[int32][]holder

// holder is a member that has a task, or has not confirmed its revocation yet.
type holder struct {
	m      *member
	active bool // false for standby and warm-up tasks
}

func (h holders) of(t record.Task) []holder { return h[t.Subtopology][t.Partition] }

// move updates the tasks of a member whose current record has changed. It touches only the tasks that differ.
func (h holders) move(m *member, was, now *record.StreamsCurrent) {
	before, after := held(was), held(now)
	for i := range before {
		who := holder{m, i == 0}
		_, lost := before[i].Split(after[i].Finder())
		for _, t := range lost {
			h.remove(t, who)
		}
		_, gained := after[i].Split(before[i].Finder())
		for _, t := range gained {
			h.add(t, who)
		}
	}
}

// held returns the active tasks of a record and its other ones, each with those that are being revoked.
func held(c *record.StreamsCurrent) [2]record.Tasks {
	if c == nil {
		return [2]record.Tasks{}
	}
	a, r := &c.Assigned, &c.Revoking
	return [2]record.Tasks{a.Active.Union(r.Active), a.Standby.Union(r.Standby).Union(a.Warmup).Union(r.Warmup)}
}

func (h holders) add(t record.Task, who holder) {
	partitions := h[t.Subtopology]
	if partitions == nil {
		partitions = map[int32][]holder{}
		h[t.Subtopology] = partitions
	}
	partitions[t.Partition] = append(partitions[t.Partition], who)
}

func (h holders) remove(t record.Task, who holder) {
	partitions := h[t.Subtopology]
	if left := slices.DeleteFunc(partitions[t.Partition], func(o holder) bool { return o == who }); len(left) > 0 {
		partitions[t.Partition] = left
		return
	}
	if delete(partitions, t.Partition); len(partitions) == 0 {
		delete(h, t.Subtopology)
	}
}

// free reports whether a member may start a task. No other member of its process may have the task. If the task is to be active,
// no other member of the group may have it as an active one.
func (h holders) free(m *member, t record.Task, active bool) bool {
	return !slices.ContainsFunc(h.of(t), func(o holder) bool {
		return o.m != m && (o.active && active || o.m.process() == m.process())
	})
}
