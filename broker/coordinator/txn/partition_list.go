package txn

import (
	"slices"
	"strings"
)

// Lists of partitions are sorted, have no repetitions, and are never modified in place.

func comparePartitions(a, b Partition) int {
	if c := strings.Compare(a.Topic, b.Topic); c != 0 {
		return c
	}
	return int(a.Partition) - int(b.Partition)
}

func contains(sorted []Partition, p Partition) bool {
	_, found := slices.BinarySearchFunc(sorted, p, comparePartitions)
	return found
}

// sameTopic returns how many of the first partitions of a non-empty list have the same topic.
func sameTopic(sorted []Partition) int {
	n := 1
	for n < len(sorted) && sorted[n].Topic == sorted[0].Topic {
		n++
	}
	return n
}

// union returns a new list with the partitions of have and more. more may be in any order, and is overwritten.
func union(have, more []Partition) []Partition {
	slices.SortFunc(more, comparePartitions)
	more = slices.Compact(more)
	for i := range more {
		if i > 0 && more[i].Topic == more[i-1].Topic {
			more[i].Topic = more[i-1].Topic
		} else {
			more[i].Topic = strings.Clone(more[i].Topic) // the string must not refer to the request's memory
		}
	}
	return merge(have, more)
}

// merge returns a new list with the partitions of two lists. It is fastest if the second one is short.
func merge(a, b []Partition) []Partition {
	all := make([]Partition, 0, len(a)+len(b))
	for _, p := range b {
		i, found := slices.BinarySearchFunc(a, p, comparePartitions)
		all, a = append(all, a[:i]...), a[i:]
		if !found {
			all = append(all, p)
		}
	}
	return append(all, a...)
}
