package assign

import (
	"bytes"
	"maps"
	"slices"

	"millrace/broker/coordinator/group/record"
)

func compareTopics(a, b record.TopicID) int { return bytes.Compare(a[:], b[:]) }

// Uniform assigns equally many partitions to all members, as far as their subscriptions allow. Within that limit members
// keep the partitions that they have.
func Uniform(g *Group) []record.Assignment {
	g.sort()
	if len(g.Members) == 0 {
		return nil
	}
	for i := range g.Members {
		if !same(g.Members[i].Topics, g.Members[0].Topics) {
			return uniformMixed(g)
		}
	}
	return uniformSame(g)
}

func same(a, b []record.TopicID) bool {
	if len(a) > 0 && len(a) == len(b) && &a[0] == &b[0] {
		return true // fast path: equal subscriptions usually share the slice
	}
	return slices.Equal(a, b)
}

// uniformSame is for members with equal subscriptions. It visits each member and each partition once.
func uniformSame(g *Group) []record.Assignment {
	total := 0
	for _, topic := range g.Members[0].Topics {
		total += int(g.Partitions[topic])
	}
	least, extra := total/len(g.Members), total%len(g.Members) // extra members have one partition more than least

	taken := g.free()
	targets, lacks := make([]record.Assignment, len(g.Members)), make([]int, len(g.Members))
	for i := range g.Members {
		kept := g.kept(&g.Members[i], taken)
		limit := least
		if kept.Len() > least && extra > 0 {
			limit, extra = least+1, extra-1
		}
		kept = g.Members[i].best(kept, limit)
		take(taken, kept)
		targets[i], lacks[i] = kept, limit-kept.Len()
	}
	rest := untaken(g, taken)
	for i := range g.Members {
		n := lacks[i]
		if extra > 0 && targets[i].Len()+n == least {
			n, extra = n+1, extra-1
		}
		targets[i] = unless(g.Members[i].Target, targets[i].Union(rest.next(n)))
	}
	return targets
}

// best returns n of the partitions. It prefers those that the member has: others may have no owner yet, so that another
// member gets them at once.
func (m *Member) best(a record.Assignment, n int) record.Assignment {
	if a.Len() <= n {
		return a
	}
	owned, others := a.Split(m.Owned.Has)
	return first(owned, n).Union(first(others, max(n-owned.Len(), 0)))
}

// first returns the first n partitions.
func first(a record.Assignment, n int) record.Assignment {
	if a.Len() <= n {
		return a
	}
	kept, _ := a.Split(func(record.TopicID, int32) bool { n--; return n >= 0 })
	return kept
}

// leftovers has the partitions without an owner.
type leftovers struct {
	topics []record.TopicID // topics with partitions left, ascending
	lists  map[record.TopicID][]int32
}

func untaken(g *Group, taken map[record.TopicID][]bool) *leftovers {
	l := &leftovers{lists: map[record.TopicID][]int32{}}
	for _, topic := range slices.SortedFunc(maps.Keys(g.Partitions), compareTopics) {
		for p, is := range taken[topic] {
			if !is {
				l.lists[topic] = append(l.lists[topic], int32(p))
			}
		}
		if len(l.lists[topic]) > 0 {
			l.topics = append(l.topics, topic)
		}
	}
	return l
}

// next removes and returns n partitions, or fewer if there are no more.
func (l *leftovers) next(n int) (given record.Assignment) {
	for n > 0 && len(l.topics) > 0 {
		topic := l.topics[0]
		list := l.lists[topic]
		some := min(n, len(list))
		given = append(given, record.Partitions{Topic: topic, List: list[:some:some]})
		if l.lists[topic] = list[some:]; some == len(list) {
			l.topics = l.topics[1:]
		}
		n -= some
	}
	return given
}
