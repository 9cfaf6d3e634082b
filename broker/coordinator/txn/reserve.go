package txn

import (
	"maps"
	"slices"
	"strings"
)

// Each record of a transaction lists all its partitions, so a transaction that adds them one by one would write bytes in
// proportion to the square of their number. The record of such a transaction therefore lists all partitions of its
// topics, and further partitions of these topics need no record.
//
// The Machine still knows which partitions were added, and the Prepare record has only those. A coordinator that loads the
// record takes all listed partitions for added. The others then get a marker without records, which has no effect.

const (
	// reserveFrom is the number of partitions below which a record never lists more than those that were added.
	reserveFrom = 64
	// partitionBytes is the size of one partition in a record.
	partitionBytes = 4
)

// reservation is what the newest record of an ongoing transaction lists beyond entry.partitions.
type reservation struct {
	topics map[string]int32       // the record lists the partitions below this number; nil if it has no further ones
	added  map[Partition]struct{} // those of them that have been added since
	spent  int                    // bytes of the transaction's records since the last one with a reservation
}

// has reports whether a partition was added to the transaction.
func (t *transactional) has(p Partition) bool {
	_, added := t.reserved.added[p]
	return added || contains(t.partitions, p)
}

// allPartitions returns the sorted partitions that were added to the transaction.
func (t *transactional) allPartitions() []Partition {
	if len(t.reserved.added) == 0 {
		return t.partitions
	}
	return union(t.partitions, slices.Collect(maps.Keys(t.reserved.added)))
}

// add adds partitions if the record lists all of them, and reports whether it does. Reject need not take that back.
func (r *reservation) add(list []Partition) bool {
	if slices.ContainsFunc(list, func(p Partition) bool { return p.Partition < 0 || p.Partition >= r.topics[p.Topic] }) {
		return false
	}
	for _, p := range list {
		r.added[Partition{strings.Clone(p.Topic), p.Partition}] = struct{}{} // the string must not refer to the request's memory
	}
	return true
}

// writeOngoing is write for a transaction that has got more partitions. It makes a reservation when the records since the
// last one have cost as many bytes as the larger record, so reservations at most double what a transaction writes.
func (s *Machine) writeOngoing(t *transactional) {
	spent := t.reserved.spent
	s.write(t)
	record := &s.fx.Records[len(s.fx.Records)-1]
	t.reserved = reservation{spent: spent + len(record.Value)}
	if len(t.partitions) < reserveFrom {
		return
	}
	topics, more := s.wholeTopics(t.partitions)
	if size := len(record.Value) + more*partitionBytes; more == 0 || size > min(spent, s.cfg.ReserveBytesMax) {
		return
	}
	wider := t.entry
	wider.partitions = make([]Partition, 0, len(t.partitions)+more)
	for _, topic := range slices.Sorted(maps.Keys(topics)) {
		for i := range topics[topic] {
			wider.partitions = append(wider.partitions, Partition{topic, i})
		}
	}
	wider.partitions = merge(wider.partitions, t.partitions)
	record.Value = appendValue(&wider)
	t.reserved = reservation{topics: topics, added: map[Partition]struct{}{}}
}

// wholeTopics returns the partition counts of those topics in a sorted list that have further partitions, and the number
// of these partitions.
func (s *Machine) wholeTopics(list []Partition) (topics map[string]int32, more int) {
	topics = map[string]int32{}
	for len(list) > 0 {
		n := sameTopic(list)
		if count := s.cfg.Partitions(list[0].Topic); int(count) > n {
			topics[list[0].Topic] = count
			more += int(count) - n
		}
		list = list[n:]
	}
	return topics, more
}
