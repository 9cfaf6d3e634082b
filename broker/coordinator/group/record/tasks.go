package record

import (
	"cmp"
	"slices"
)

// Task is a part of a streams application that one thread runs: a partition of a subtopology's sources.
type Task struct {
	Subtopology string
	Partition   int32
	// Since is the member epoch in which a member got the task as an active one. It is 0 for other tasks, and in target assignments.
	Since int32
}

// Tasks has distinct tasks in ascending order. It is immutable, because members and records share it.
type Tasks []Task

func compareTasks(a, b Task) int {
	if a.Subtopology != b.Subtopology {
		return cmp.Compare(a.Subtopology, b.Subtopology)
	}
	return cmp.Compare(a.Partition, b.Partition)
}

// SortTasks returns the tasks of a list. It changes the list.
func SortTasks(list []Task) Tasks {
	slices.SortFunc(list, compareTasks)
	return slices.CompactFunc(list, func(a, b Task) bool { return compareTasks(a, b) == 0 })
}

// Find returns the task with the same subtopology and partition.
func (t Tasks) Find(x Task) (Task, bool) {
	i, ok := slices.BinarySearchFunc(t, x, compareTasks)
	if !ok {
		return Task{}, false
	}
	return t[i], true
}

// Has reports whether the list has a task, with any Since.
func (t Tasks) Has(x Task) bool {
	_, ok := t.Find(x)
	return ok
}

// Finder returns a function like Has for tasks that come in ascending order. All its calls together pass over the list once.
func (t Tasks) Finder() func(Task) bool {
	return func(x Task) bool {
		for ; len(t) > 0; t = t[1:] {
			if order := compareTasks(t[0], x); order >= 0 {
				return order == 0
			}
		}
		return false
	}
}

// Split returns the tasks for which f is true, and the others. It calls f once for each, in order.
func (t Tasks) Split(f func(Task) bool) (yes, no Tasks) {
	sides, n := make([]bool, len(t)), 0
	for i, x := range t {
		if sides[i] = f(x); sides[i] {
			n++
		}
	}
	switch n {
	case len(t):
		return t, nil
	case 0:
		return nil, t
	}
	yes, no = make(Tasks, 0, n), make(Tasks, 0, len(t)-n)
	for i, x := range t {
		if sides[i] {
			yes = append(yes, x)
		} else {
			no = append(no, x)
		}
	}
	return yes, no
}

// Assigned returns the same tasks with an epoch as their Since.
func (t Tasks) Assigned(epoch int32) Tasks {
	t = slices.Clone(t)
	for i := range t {
		t[i].Since = epoch
	}
	return t
}

// Union returns the tasks of both lists, which have none in common.
func (t Tasks) Union(o Tasks) Tasks {
	switch {
	case len(o) == 0:
		return t
	case len(t) == 0:
		return o
	}
	all := make(Tasks, 0, len(t)+len(o))
	for len(t) > 0 && len(o) > 0 {
		if compareTasks(t[0], o[0]) > 0 {
			t, o = o, t
		}
		all, t = append(all, t[0]), t[1:]
	}
	return append(append(all, t...), o...)
}

// TaskSet has the tasks of a member. Active tasks process records; standby and warm-up tasks copy the state of active ones.
type TaskSet struct{ Active, Standby, Warmup Tasks }

// Empty reports whether the set has no tasks.
func (s *TaskSet) Empty() bool { return len(s.Active)+len(s.Standby)+len(s.Warmup) == 0 }

// Equal reports whether both sets have the same tasks, with the same Since.
func (s *TaskSet) Equal(o *TaskSet) bool {
	return slices.Equal(s.Active, o.Active) && slices.Equal(s.Standby, o.Standby) && slices.Equal(s.Warmup, o.Warmup)
}

// append encodes the set. epochs adds the Since of its active tasks, which only the current tasks of a member have.
func (s *TaskSet) append(b []byte, epochs bool) []byte {
	return s.Warmup.append(s.Standby.append(s.Active.append(b, epochs), false), false)
}

func (t Tasks) append(b []byte, epochs bool) []byte {
	subtopologies := 0
	for i := range t {
		if i == 0 || t[i].Subtopology != t[i-1].Subtopology {
			subtopologies++
		}
	}
	b = appendLen(b, subtopologies)
	for len(t) > 0 {
		n := 1
		for n < len(t) && t[n].Subtopology == t[0].Subtopology {
			n++
		}
		partitions, since := make([]int32, n), make([]int32, n)
		for i, x := range t[:n] {
			partitions[i], since[i] = x.Partition, x.Since
		}
		b = appendInt32s(appendText(b, t[0].Subtopology), partitions)
		if epochs {
			b = appendTag(append(b, 1), 0, appendInt32s(nil, since))
		} else {
			b = append(b, 0)
		}
		t = t[n:]
	}
	return b
}

// taskSet decodes a set. since is for active tasks that were written without epochs, as by Kafka before 4.3.
func (r *Reader) taskSet(since int32) TaskSet {
	return TaskSet{Active: r.tasks(since), Standby: r.tasks(0), Warmup: r.tasks(0)}
}

func (r *Reader) tasks(since int32) Tasks {
	var list []Task
	for range r.ArrayLen() {
		subtopology, partitions := r.Text(), r.Int32s()
		var epochs []int32
		r.Tags(true, func(tag uint32, field []byte) {
			if tag != 0 || len(field) == 1 && field[0] == 0 { // null
				return
			}
			f := NewReader(field)
			f.Flexible = true
			epochs = f.Int32s()
			r.Require(f.Done("epochs") == nil && len(epochs) == len(partitions))
		})
		if r.Failed() {
			return nil
		}
		for i, p := range partitions {
			x := Task{subtopology, p, since}
			if epochs != nil {
				x.Since = epochs[i]
			}
			list = append(list, x)
		}
	}
	return SortTasks(list)
}
