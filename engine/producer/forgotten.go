package producer

import "millrace/engine/batch"

// Forgotten bounds the batches of producers that a log has forgotten although they may still retry. The log could not recognize such
// a batch as a duplicate, so it must refuse it. The zero value has no batch.
type Forgotten struct {
	// A crowd has high ids and low sequences, and a service has the opposite. One bound for both would cover nearly every batch.
	first, later bound // batches that begin with sequence 0, and the others
}

// bound has the highest values of some batches.
type bound struct {
	any           bool
	sequence      int32 // of their first records
	id, timestamp int64
	seenMillis    int64 // when Expire first saw the last change; 0: not yet
}

func (f *Forgotten) of(sequence int32) *bound {
	if sequence == 0 {
		return &f.first
	}
	return &f.later
}

func (f *Forgotten) add(e *entry) {
	for i := range e.count {
		sent := e.batch(i)
		sequence := sent.firstSeq()
		b := f.of(sequence)
		*b = bound{any: true, sequence: max(b.sequence, sequence), id: max(b.id, e.producerID), timestamp: max(b.timestamp, sent.timestamp)}
	}
}

// Any reports whether f has a batch.
func (f *Forgotten) Any() bool { return f.first.any || f.later.any }

// MayHave reports whether a batch of an unknown producer may repeat a forgotten one. A retry keeps its sequence, and also its
// timestamp, unless the broker sets that.
func (f *Forgotten) MayHave(h *batch.Header) bool {
	b := f.of(h.BaseSequence)
	return b.any && h.ProducerID <= b.id && h.BaseSequence <= b.sequence && (h.MaxTimestamp <= b.timestamp || h.LogAppendTime())
}

// Expire empties the bounds of f that have not changed for retryMillis.
func (f *Forgotten) Expire(nowMillis, retryMillis int64) {
	for _, b := range []*bound{&f.first, &f.later} {
		if b.seenMillis == 0 || b.seenMillis > nowMillis {
			b.seenMillis = nowMillis
		}
		if nowMillis-b.seenMillis >= retryMillis {
			*b = bound{}
		}
	}
}

// Evict is Shrink, and notes the removed producers in f.
func (s *State) Evict(entriesMax int, f *Forgotten) {
	s.evict(entriesMax, f, func(*entry) bool { return true })
}

// EvictOld is Evict, but stops at the first producer that is not old. An old one has been silent since silentSince (see Expire), or
// its newest batch has a timestamp before stampedBefore.
func (s *State) EvictOld(entriesMax int, silentSince, stampedBefore int64, f *Forgotten) {
	s.evict(entriesMax, f, func(e *entry) bool {
		return e.seenMillis != 0 && e.seenMillis <= silentSince || e.lastTimestamp < stampedBefore
	})
}

func (s *State) evict(entriesMax int, f *Forgotten, may func(*entry) bool) {
	for e := s.oldest; e != nil && len(s.entries) > entriesMax && may(e); e = e.newer {
		if e.txnFirstOffset < 0 {
			f.add(e)
			s.forget(e)
		}
	}
}

// Follow removes producers that head, a later state of the same log, has forgotten, until s has no more than head.
func (s *State) Follow(head *State) {
	for e := s.oldest; e != nil && len(s.entries) > len(head.entries); e = e.newer {
		if e.txnFirstOffset < 0 && !head.Knows(e.producerID) {
			s.forget(e)
		}
	}
}
