package producer

import (
	"cmp"
	"slices"
	"sort"

	"millrace/internal/disabledrules"
)

// Two kinds of transactions hold the last stable offset of a log back: open ones, and those whose marker is not below
// the high watermark yet. The next leader may lack such a marker. If the transaction were forgotten with its marker,
// the next leader's last stable offset would be below one that consumers have seen.

// heldTxn is a transaction that holds the last stable offset back.
type heldTxn struct {
	firstOffset int64
	producerID  int64
	state       txnState
}

type txnState uint8

const (
	txnOpen    txnState = iota
	txnEnded            // its marker may be lost
	txnSettled          // holds nothing back; waits for its removal from the list
)

// heldTxns are ordered by their first offsets. Transactions end in any order, 100,000 of them perhaps at once. So each
// end costs only a binary search, and a later pass removes many.
type heldTxns struct {
	list    []heldTxn
	open    int // index below which none is open
	settled int // number of settled ones
}

// find returns the index of a transaction, or where it is to be inserted.
func (x *heldTxns) find(firstOffset, producerID int64) (int, bool) {
	i := sort.Search(len(x.list), func(i int) bool {
		t := &x.list[i]
		return t.firstOffset > firstOffset || t.firstOffset == firstOffset && t.producerID >= producerID
	})
	return i, i < len(x.list) && x.list[i].firstOffset == firstOffset && x.list[i].producerID == producerID
}

// sort orders decoded transactions. It returns false if one is there twice.
func (x *heldTxns) sort() bool {
	slices.SortFunc(x.list, func(a, b heldTxn) int {
		return cmp.Or(cmp.Compare(a.firstOffset, b.firstOffset), cmp.Compare(a.producerID, b.producerID))
	})
	for i := 1; i < len(x.list); i++ {
		if a, b := &x.list[i-1], &x.list[i]; a.firstOffset == b.firstOffset && a.producerID == b.producerID {
			return false
		}
	}
	return true
}

// set adds a transaction or changes its state.
func (x *heldTxns) set(firstOffset, producerID int64, state txnState) {
	i, ok := x.find(firstOffset, producerID)
	switch {
	case !ok && state == txnSettled:
		return
	case !ok:
		x.list = slices.Insert(x.list, i, heldTxn{firstOffset: firstOffset, producerID: producerID, state: state})
		if i < x.open {
			x.open++
		}
	default:
		if x.list[i].state == txnSettled {
			x.settled--
		}
		x.list[i].state = state
	}
	switch state {
	case txnOpen:
		x.open = min(x.open, i)
	case txnSettled:
		x.settled++
		x.shrink()
	case txnEnded:
	}
}

// settledMax is how many settled transactions the list may always have.
const settledMax = 64

// shrink removes settled transactions from the front, and all of them if they are the greater part.
func (x *heldTxns) shrink() {
	n := 0
	for n < len(x.list) && x.list[n].state == txnSettled {
		n++
	}
	x.list, x.open, x.settled = x.list[n:], max(0, x.open-n), x.settled-n
	if x.settled > settledMax && x.settled > len(x.list)/2 {
		x.list = slices.DeleteFunc(x.list, func(t heldTxn) bool { return t.state == txnSettled })
		x.open, x.settled = 0, 0
	}
	if len(x.list) == 0 {
		x.list = nil
	}
}

// first returns the first offset of the oldest transaction that holds the last stable offset back.
func (x *heldTxns) first() (int64, bool) {
	if disabledrules.ForgetEnded {
		return x.firstOpen()
	}
	if len(x.list) == 0 {
		return 0, false
	}
	return x.list[0].firstOffset, true // shrink leaves no settled one there
}

// firstOpen returns the first offset of the oldest open transaction.
func (x *heldTxns) firstOpen() (int64, bool) {
	for x.open < len(x.list) && x.list[x.open].state != txnOpen {
		x.open++
	}
	if x.open == len(x.list) {
		return 0, false
	}
	return x.list[x.open].firstOffset, true
}

// cut removes the transactions that begin at end or above, and calls gone with the open ones.
func (x *heldTxns) cut(end int64, gone func(firstOffset, producerID int64)) {
	n, _ := x.find(end, -1)
	for _, t := range x.list[n:] {
		switch t.state {
		case txnOpen:
			gone(t.firstOffset, t.producerID)
		case txnSettled:
			x.settled--
		case txnEnded:
		}
	}
	x.list = x.list[:n]
	x.open = min(x.open, n)
	x.shrink()
}

func (x *heldTxns) clone() heldTxns {
	return heldTxns{list: slices.Clone(x.list), open: x.open, settled: x.settled}
}

// endedTxn is a marker that is not settled, with the producer's state from before.
type endedTxn struct {
	marker  int64          // its offset
	before  entry          // isBlank: the log did not have the producer
	earlier earlierBatches // of before, which has no pointers, so that a marker allocates nothing
}

// keep copies the producer's state.
func (t *endedTxn) keep(e *entry) {
	t.before = *e
	t.before.earlier, t.before.older, t.before.newer = nil, nil, nil
	if e.earlier != nil {
		t.earlier = *e.earlier
	}
}

// blankEntry is the state of an unknown producer.
func blankEntry(producerID int64) entry {
	return entry{producerID: producerID, epoch: noEpoch, coordinatorEpoch: -1, txnFirstOffset: -1}
}

func (e *entry) isBlank() bool {
	return e.epoch == noEpoch && e.count == 0 && e.coordinatorEpoch < 0 && e.txnFirstOffset < 0
}

// remember keeps the state that a marker at an offset is about to change. e is nil if the log does not have the producer.
func (s *State) remember(marker, producerID int64, e *entry) {
	t := endedTxn{marker: marker, before: blankEntry(producerID)}
	if e != nil {
		t.keep(e)
	}
	s.ended = append(s.ended, t)
}

// Settle makes the markers below the high watermark final: the state from before them is dropped, and their
// transactions no longer hold the last stable offset back.
func (s *State) Settle(hw int64) {
	n := 0
	for ; n < len(s.ended) && s.ended[n].marker < hw; n++ {
		if b := &s.ended[n].before; b.txnFirstOffset >= 0 {
			s.held.set(b.txnFirstOffset, b.producerID, txnSettled)
		}
	}
	switch {
	case n < len(s.ended):
		s.ended = s.ended[n:]
	case cap(s.ended) > endedKept:
		s.ended = nil
	default:
		s.ended = s.ended[:0]
	}
}

// endedKept bounds the capacity that an empty list of markers keeps.
const endedKept = 256

// Remembers reports whether there are markers that are not settled. The encoded state has them too.
func (s *State) Remembers() bool { return len(s.ended) > 0 }

// FirstUnstable is the first offset of the oldest transaction that is open, or whose marker is not settled.
func (s *State) FirstUnstable() (int64, bool) { return s.held.first() }

// FirstEnded is the offset of the oldest marker that is not settled.
func (s *State) FirstEnded() (int64, bool) {
	if len(s.ended) == 0 {
		return 0, false
	}
	return s.ended[0].marker, true
}

// Silent counts the open transactions to which nothing was added for longer than limitMillis, by the broker's clock.
// Like Expire, it relies on the calls of Expire.
func (s *State) Silent(nowMillis, limitMillis int64) (n int) {
	for _, t := range s.held.list {
		if t.state != txnOpen {
			continue
		}
		if e := s.entries[t.producerID]; e.seenMillis != 0 && nowMillis-e.seenMillis > limitMillis {
			n++
		}
	}
	return n
}

// restore restores the states from before the markers at end and above.
func (s *State) restore(end int64) {
	n := len(s.ended)
	for ; n > 0 && s.ended[n-1].marker >= end; n-- {
		b := &s.ended[n-1].before
		if disabledrules.KeepMarkerEpoch {
			if b.txnFirstOffset >= 0 {
				s.held.set(b.txnFirstOffset, b.producerID, txnSettled)
			}
			continue
		}
		e := s.entries[b.producerID]
		switch {
		case b.isBlank():
			// TruncateTo removes the batches behind the marker next, which leaves the producer at their first sequence.
			if e != nil && e.count == 0 {
				s.forget(e)
			}
			continue
		case e == nil:
			e = &entry{producerID: b.producerID}
			s.add(e)
		}
		earlier, older, newer := e.earlier, e.older, e.newer
		*e = *b
		e.earlier, e.older, e.newer = earlier, older, newer
		if e.count > 1 {
			s.extend(e)
			*e.earlier = s.ended[n-1].earlier
		}
		if e.txnFirstOffset >= 0 {
			s.held.set(e.txnFirstOffset, e.producerID, txnOpen)
		}
	}
	s.ended = s.ended[:n]
}
