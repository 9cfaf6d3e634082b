package engine

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"millrace/engine/batch"
	"millrace/engine/producer"
)

// An unclean election, or a loss at the source of a mirror, can cut a commit marker that was below the high watermark. Its
// transaction is then open again. Neither the producer state nor an index knows where that transaction began, so the batches are
// read: before the truncation, and again when recovery replays it.

// Sizes of the search: the offsets of its first step backwards, the bytes of one read, and those of all reads in one direction. The
// last limit keeps the search short, because changes of the partition's role wait for it.
const (
	cutSearchOffsets  = 1024
	cutSearchBytes    = 1 << 20
	cutSearchBytesMax = 256 << 20
)

var errSearchTooLong = errors.New("the search for them has reached its limit")

// cutSearch reads a log in one direction.
type cutSearch struct {
	*Log
	bytesLeft int
}

// commitsCutAt returns the transactions that begin below end and whose commit markers, at end or above, may be settled. It reads
// nothing for a truncation above the high watermark, or in a log without transactions. It blocks, and mu must not be held.
func (l *Log) commitsCutAt(end int64) (open []producer.OpenTxn) {
	l.mu.Lock()
	upTo := l.end
	if hw := l.highWater.Load(); hw >= 0 {
		upTo = min(upTo, max(hw, l.adoptedHW))
	}
	needed := end < upTo && l.producers != nil && l.producers.KnowsTransactions()
	l.mu.Unlock()
	if !needed || end <= l.LocalStart() {
		return nil
	}
	forward, backward := &cutSearch{l, cutSearchBytesMax}, &cutSearch{l, cutSearchBytesMax}
	sought, forwardErr := forward.firstCommitters(end, upTo)
	firsts := map[int64]int64{}
	var err error
	for to, step := end, int64(cutSearchOffsets); err == nil && len(sought) > 0 && to > l.LocalStart(); step *= 2 {
		from := max(to-step, l.LocalStart())
		err = backward.findBeginnings(from, to, sought, firsts)
		to = from
	}
	if err = cmp.Or(forwardErr, err); err != nil { // the truncation must go on, because it may remove the damage
		l.e.o.Warn("%s: transactions that lose their commit markers at offset %d may stay committed: %v", l, end, err)
	}
	for _, id := range slices.Sorted(maps.Keys(firsts)) {
		open = append(open, producer.OpenTxn{ProducerID: id, FirstOffset: firsts[id]})
	}
	return open
}

// firstCommitters returns the producers whose first marker in [from, to) commits a transaction that may begin below from.
func (s *cutSearch) firstCommitters(from, to int64) (map[int64]bool, error) {
	seen, committers := map[int64]bool{}, map[int64]bool{}
	return committers, s.eachTransactional(from, to, func(h *batch.Header, b []byte) {
		if seen[h.ProducerID] || !h.IsControl() && !s.beginsTransaction(h) {
			return
		}
		if seen[h.ProducerID] = true; h.IsControl() {
			if marker, _, err := batch.ParseMarker(b); err == nil && marker == batch.Commit {
				committers[h.ProducerID] = true
			}
		}
	})
}

// findBeginnings lowers the first offsets of the sought producers' last transactions to their batches in [from, to). It removes
// the producers whose transactions cannot begin earlier from sought.
func (s *cutSearch) findBeginnings(from, to int64, sought map[int64]bool, firsts map[int64]int64) error {
	found, complete := map[int64]int64{}, map[int64]bool{}
	err := s.eachTransactional(from, to, func(h *batch.Header, _ []byte) {
		id := h.ProducerID
		switch _, known := found[id]; {
		case !sought[id]:
		case h.IsControl():
			delete(found, id)
			complete[id] = true
		case !known:
			found[id] = h.BaseOffset
			complete[id] = complete[id] || s.beginsTransaction(h)
		}
	})
	if err == nil {
		maps.Copy(firsts, found)
		maps.DeleteFunc(sought, func(id int64, _ bool) bool { return complete[id] })
	}
	return err
}

// beginsTransaction reports whether a batch is the first of its producer's epoch. That spares a search of the whole log for a new
// producer. A coordinator's batches all have sequence 0, so the sign is not used in internal topics.
func (l *Log) beginsTransaction(h *batch.Header) bool {
	return h.BaseSequence == 0 && !strings.HasPrefix(l.topic, "__")
}

// eachTransactional calls f with the transactional batches and markers whose last offsets are in [from, to).
func (s *cutSearch) eachTransactional(from, to int64, f func(h *batch.Header, b []byte)) error {
	for from < to {
		if s.bytesLeft <= 0 {
			return errSearchTooLong
		}
		b, err := s.ReadCopy(from, to, cutSearchBytes)
		if err != nil || len(b) == 0 {
			return err
		}
		s.bytesLeft -= len(b)
		for len(b) > 0 {
			h, _ := batch.ParseHeader(b) // ReadCopy has verified it
			if h.IsTransactional() && h.HasProducer() {
				f(&h, b[:h.Size()])
			}
			from, b = h.NextOffset(), b[h.Size():]
		}
	}
	return nil
}
