package assign

import (
	"cmp"
	"slices"

	"millrace/broker/coordinator/group/record"
)

// Group is the input of an assignor.
type Group struct {
	// Partitions has the number of partitions of each topic with subscribers.
	Partitions map[record.TopicID]int32
	Members    []Member
}

// Member is a member with its subscription and its current target.
type Member struct {
	ID, InstanceID string
	Topics         []record.TopicID // ascending; members with equal subscriptions may share the slice
	Target         record.Assignment
	Owned          record.Assignment // what it has now; it may lack some of its target
}

// Func returns the new target of each member, in the order of g.Members. It sorts g.Members and changes nothing else. An
// unchanged target is returned as the same slice.
type Func func(g *Group) []record.Assignment

// ByName has the assignors by name.
var ByName = map[string]Func{"uniform": Uniform, "range": Range}

// sort orders the members by id, so that equal groups get equal assignments.
func (g *Group) sort() {
	slices.SortFunc(g.Members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
}

// kept returns the part of a member's target that it may keep: partitions that exist, that it subscribes to, and that are
// not taken.
func (g *Group) kept(m *Member, taken map[record.TopicID][]bool) record.Assignment {
	kept, _ := m.Target.Split(func(topic record.TopicID, partition int32) bool {
		t := taken[topic]
		if int(partition) >= len(t) || t[partition] || !m.subscribes(topic) {
			return false
		}
		return true
	})
	return kept
}

func (m *Member) subscribes(topic record.TopicID) bool {
	_, ok := slices.BinarySearchFunc(m.Topics, topic, compareTopics)
	return ok
}

// free returns a table of all partitions in which none is taken.
func (g *Group) free() map[record.TopicID][]bool {
	taken := make(map[record.TopicID][]bool, len(g.Partitions))
	for topic, n := range g.Partitions {
		taken[topic] = make([]bool, n)
	}
	return taken
}

func take(taken map[record.TopicID][]bool, a record.Assignment) {
	for i := range a {
		t := taken[a[i].Topic]
		for _, p := range a[i].List {
			t[p] = true
		}
	}
}

// unless returns before if it equals after, else after.
func unless(before, after record.Assignment) record.Assignment {
	if before.Equal(after) {
		return before
	}
	return after
}
