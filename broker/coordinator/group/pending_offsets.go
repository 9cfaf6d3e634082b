package group

import (
	"cmp"
	"slices"
)

// Transaction identifies a producer's transaction, as in package txn. Start is -1 if it is unknown.
type Transaction struct {
	ProducerID int64
	Epoch      int16 // of its batches
	Start      int64
}

// before reports whether t ended before o began. Both must be of the same producer.
func (t Transaction) before(o Transaction) bool {
	if t.Epoch != o.Epoch {
		return t.Epoch < o.Epoch
	}
	return t.Start >= 0 && t.Start < o.Start
}

// pendingOffsets has the offsets of open transactions.
//
// A commit marker makes the offsets of its transaction visible. If there are several offsets for one partition, the one
// with the latest record in the log counts, whether it is transactional or not. So the result is the same after a
// compaction.
type pendingOffsets struct {
	open  map[int64]*openTransaction       // by producer id; may have no offsets, if later records have replaced them
	byKey map[offsetKey][]*openTransaction // open transactions with an offset for a partition
	count map[string]int                   // number of pending offsets by group
	ended map[int64]endedTransaction       // last ended transaction by producer id, kept for lateCommitMillis
	order uint64                           // position of the newest record
}

type openTransaction struct {
	Transaction
	offsets map[offsetKey]pendingOffset
}

type pendingOffset struct {
	offset
	order uint64
}

type endedTransaction struct {
	Transaction
	coordinatorEpoch int32
	atMs             int64
}

func newPendingOffsets() pendingOffsets {
	return pendingOffsets{
		open: map[int64]*openTransaction{}, byKey: map[offsetKey][]*openTransaction{}, count: map[string]int{}, ended: map[int64]endedTransaction{},
	}
}

// set adds an offset to a transaction, or replaces it.
func (p *pendingOffsets) set(t *openTransaction, k offsetKey, o pendingOffset) {
	if _, known := t.offsets[k]; !known {
		p.byKey[k] = append(p.byKey[k], t)
		p.count[k.group]++
	}
	t.offsets[k] = o
}

// remove removes an offset that a transaction has.
func (p *pendingOffsets) remove(t *openTransaction, k offsetKey) {
	delete(t.offsets, k)
	if p.byKey[k] = slices.DeleteFunc(p.byKey[k], func(o *openTransaction) bool { return o == t }); len(p.byKey[k]) == 0 {
		delete(p.byKey, k)
	}
	if p.count[k.group]--; p.count[k.group] == 0 {
		delete(p.count, k.group)
	}
}

// keysOf returns the partitions of some topics for which open transactions have offsets, sorted.
func (p *pendingOffsets) keysOf(topics map[string]bool) (keys []offsetKey) {
	for k := range p.byKey {
		if topics[k.topic] {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, func(a, b offsetKey) int {
		return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	return keys
}

// unstable reports whether an open transaction has an offset for this partition.
func (s *Machine) unstable(k offsetKey) bool { return len(s.pending.byKey[k]) > 0 }

// hasUnstable reports whether an open transaction has an offset of a group.
func (s *Machine) hasUnstable(group string) bool { return s.pending.count[group] > 0 }

// joinTransaction returns a producer's open transaction. It creates one if there is none.
func (s *Machine) joinTransaction(t Transaction) *openTransaction {
	open := s.pending.open[t.ProducerID]
	if open == nil {
		open = &openTransaction{Transaction: t, offsets: map[offsetKey]pendingOffset{}}
		s.pending.open[t.ProducerID] = open
		s.onReject(func(s *Machine) { delete(s.pending.open, t.ProducerID) })
	}
	start := open.Start
	s.onReject(func(*Machine) { open.Start = start })
	open.Start = max(start, t.Start) // unknown (-1) after the log was replayed
	return open
}

// putPending adds an offset to a transaction. Its record must be the newest one of the log.
func (s *Machine) putPending(t *openTransaction, k offsetKey, o offset) {
	if _, known := t.offsets[k]; known {
		s.dropPending(t, k)
	}
	s.pending.order++
	s.pending.set(t, k, pendingOffset{o, s.pending.order})
	s.onReject(func(s *Machine) { s.pending.remove(t, k) })
}

// dropPending removes an offset that a transaction has.
func (s *Machine) dropPending(t *openTransaction, k offsetKey) {
	was := t.offsets[k]
	s.pending.remove(t, k)
	s.onReject(func(s *Machine) { s.pending.set(t, k, was) })
}

// dropOlder removes the offsets for a partition from all open transactions, if their records are not later than order.
func (s *Machine) dropOlder(k offsetKey, order uint64) {
	for _, t := range slices.Clone(s.pending.byKey[k]) {
		if t.offsets[k].order <= order {
			s.dropPending(t, k)
		}
	}
}

// supersede drops the pending offsets for a partition, because a newer record has a non-transactional offset or a
// tombstone.
func (s *Machine) supersede(k offsetKey) { s.dropOlder(k, s.pending.order) }

// endTransaction ends a producer's transaction. If commit is set its offsets become visible, otherwise they are dropped.
func (s *Machine) endTransaction(producerID int64, commit bool) {
	t := s.pending.open[producerID]
	if t == nil {
		return
	}
	delete(s.pending.open, producerID)
	s.onReject(func(s *Machine) { s.pending.open[producerID] = t })
	for k, o := range t.offsets {
		s.dropPending(t, k)
		if commit {
			s.dropOlder(k, o.order)
			s.rememberOffset(k)
			s.offsets.put(k, o.offset)
			s.keepOffsetsOf(k.group, s.now)
		}
	}
}
