package assign

import (
	"cmp"
	"slices"

	"millrace/broker/coordinator/group/record"
)

// Range assigns to each subscriber of a topic one range of its partitions. The order of members is the same for all
// topics, so members with equal subscriptions get the same partition numbers of topics with equally many partitions.
// Static members come first, ordered by instance id, so that they get the same ranges after a restart.
func Range(g *Group) []record.Assignment {
	slices.SortFunc(g.Members, func(a, b Member) int {
		switch {
		case (a.InstanceID == "") != (b.InstanceID == ""):
			return len(b.InstanceID) - len(a.InstanceID) // one of the lengths is 0
		case a.InstanceID != "":
			return cmp.Compare(a.InstanceID, b.InstanceID)
		default:
			return cmp.Compare(a.ID, b.ID)
		}
	})
	ranges := make(map[record.TopicID]*ranged, len(g.Partitions))
	for i := range g.Members {
		for _, topic := range g.Members[i].Topics {
			if ranges[topic] == nil {
				ranges[topic] = &ranged{partitions: g.Partitions[topic]}
			}
			ranges[topic].members++
		}
	}
	targets := make([]record.Assignment, len(g.Members))
	for i := range g.Members {
		m := &g.Members[i]
		target := make(record.Assignment, 0, len(m.Topics))
		for _, topic := range m.Topics {
			if list := ranges[topic].next(); len(list) > 0 {
				target = append(target, record.Partitions{Topic: topic, List: list})
			}
		}
		targets[i] = unless(m.Target, target)
	}
	return targets
}

// ranged is a topic whose partitions are being assigned in ranges.
type ranged struct {
	partitions, members int32
	given, served       int32
}

// next returns the range of the next member. If the division has a remainder, the first members get one partition more.
func (r *ranged) next() []int32 {
	n := r.partitions / r.members
	if r.served < r.partitions%r.members {
		n++
	}
	r.served++
	list := make([]int32, n)
	for i := range list {
		list[i] = r.given + int32(i)
	}
	r.given += n
	return list
}
