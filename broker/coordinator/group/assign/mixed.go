package assign

import (
	"cmp"
	"container/heap"
	"maps"
	"slices"

	"millrace/broker/coordinator/group/record"
)

// balanceRounds limits the passes over the topics that balance the load. One pass is enough if members share all or none
// of their topics. Each further one about halves the remaining imbalance.
const balanceRounds = 16

// mixed distributes partitions to members with different subscriptions. Members are indexes of group.Members.
type mixed struct {
	group       *Group
	topics      []record.TopicID // topics with the most partitions per subscriber first
	subscribers map[record.TopicID][]int
	owners      map[record.TopicID][]int // owner of each partition; -1 if there is none
	load        []int                    // number of partitions of each member
}

func uniformMixed(g *Group) []record.Assignment {
	x := &mixed{group: g, subscribers: map[record.TopicID][]int{}, owners: map[record.TopicID][]int{}, load: make([]int, len(g.Members))}
	for i := range g.Members {
		for _, topic := range g.Members[i].Topics {
			x.subscribers[topic] = append(x.subscribers[topic], i)
		}
	}
	x.topics = slices.SortedFunc(maps.Keys(x.subscribers), x.compare)
	for _, topic := range x.topics {
		x.owners[topic] = slices.Repeat([]int{-1}, int(g.Partitions[topic]))
	}
	x.keep()
	for _, topic := range x.topics {
		x.assignRest(topic)
	}
	for range balanceRounds {
		moved := false
		for _, topic := range x.topics {
			moved = x.balance(topic) || moved
		}
		if !moved {
			break
		}
	}
	return x.targets()
}

// compare orders topics by partitions per subscriber, descending.
func (x *mixed) compare(a, b record.TopicID) int {
	pa, pb := int(x.group.Partitions[a]), int(x.group.Partitions[b])
	sa, sb := len(x.subscribers[a]), len(x.subscribers[b])
	return cmp.Or(cmp.Compare(pb*sa, pa*sb), cmp.Compare(sa, sb), compareTopics(a, b))
}

// keep assigns to the members the partitions that they may keep.
func (x *mixed) keep() {
	taken := x.group.free()
	for i := range x.group.Members {
		kept := x.group.kept(&x.group.Members[i], taken)
		take(taken, kept)
		for _, p := range kept {
			for _, partition := range p.List {
				x.give(p.Topic, partition, i)
			}
		}
	}
}

func (x *mixed) give(topic record.TopicID, partition int32, to int) {
	owner := &x.owners[topic][partition]
	if *owner >= 0 {
		x.load[*owner]--
	}
	*owner = to
	x.load[to]++
}

// assignRest assigns each partition without an owner to the subscriber with the fewest partitions.
func (x *mixed) assignRest(topic record.TopicID) {
	var least *loads
	for p, owner := range x.owners[topic] {
		if owner >= 0 {
			continue
		}
		if least == nil {
			least = x.loads(x.subscribers[topic], +1)
		}
		to := least.members[0]
		x.give(topic, int32(p), to)
		heap.Fix(least, 0)
	}
}

// balance moves partitions of a topic from the subscribers with the most partitions to those with the fewest, while this
// reduces the difference. It reports whether it has moved any.
func (x *mixed) balance(topic record.TopicID) (moved bool) {
	has := map[int][]int32{}
	for p, owner := range x.owners[topic] {
		has[owner] = append(has[owner], int32(p))
	}
	least, most := x.loads(x.subscribers[topic], +1), x.loads(slices.Sorted(maps.Keys(has)), -1)
	for most.Len() > 0 {
		from, to := most.members[0], least.members[0]
		if x.load[from]-x.load[to] <= 1 {
			break
		}
		list := has[from]
		x.give(topic, list[len(list)-1], to)
		moved = true
		// Each move changes two loads in both heaps, but only the tops are fixed. The next round balances what this
		// misses.
		if has[from] = list[:len(list)-1]; len(has[from]) == 0 {
			heap.Pop(most)
		} else {
			heap.Fix(most, 0)
		}
		heap.Fix(least, 0)
	}
	return moved
}

// targets returns the new target of each member.
func (x *mixed) targets() []record.Assignment {
	lists := make([]map[record.TopicID][]int32, len(x.load))
	for topic, owners := range x.owners {
		for p, owner := range owners {
			if lists[owner] == nil {
				lists[owner] = map[record.TopicID][]int32{}
			}
			lists[owner][topic] = append(lists[owner][topic], int32(p))
		}
	}
	targets := make([]record.Assignment, len(lists))
	for i := range targets {
		targets[i] = unless(x.group.Members[i].Target, record.Set(lists[i]))
	}
	return targets
}

// loads is a heap of members by load. The top has the lowest load if sign is 1, and the highest if it is -1.
type loads struct {
	x       *mixed
	sign    int
	members []int
}

func (x *mixed) loads(members []int, sign int) *loads {
	l := &loads{x, sign, slices.Clone(members)}
	heap.Init(l)
	return l
}

func (l *loads) Len() int      { return len(l.members) }
func (l *loads) Swap(i, j int) { l.members[i], l.members[j] = l.members[j], l.members[i] }

func (l *loads) Less(i, j int) bool {
	a, b := l.members[i], l.members[j]
	return cmp.Or(l.sign*cmp.Compare(l.x.load[a], l.x.load[b]), cmp.Compare(a, b)) < 0
}

// Push implements heap.Interface. It is never called, because all members are added at the start.
func (l *loads) Push(any) { panic("BUG: a member was added to a heap of loads") }

// Pop implements heap.Interface.
func (l *loads) Pop() any {
	last := l.members[len(l.members)-1]
	l.members = l.members[:len(l.members)-1]
	return last
}
