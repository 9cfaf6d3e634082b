package producer

import "millrace/engine/batch"

// Forgotten bounds the batches of producers that a log has forgotten although they may still retry. The log could not recognize such
// a batch as a duplicate, so it must refuse it. The zero value has no batch.
type Forgotten struct {
	any           bool
	id, timestamp int64 // the highest ones
	seenMillis    int64 // when Expire first saw the last change; 0: not yet
}

func (f *Forgotten) add(e *entry) {
	for i := range e.batches[:e.count] {
		*f = Forgotten{any: true, id: max(f.id, e.producerID), timestamp: max(f.timestamp, e.batches[i].timestamp)}
	}
}

// Any reports whether f has a batch.
func (f *Forgotten) Any() bool { return f.any }

// MayHave reports whether a batch of an unknown producer may repeat a forgotten one. A retry keeps its timestamp, unless the broker sets that.
func (f *Forgotten) MayHave(h *batch.Header) bool {
	return f.any && h.ProducerID <= f.id && (h.MaxTimestamp <= f.timestamp || h.LogAppendTime())
}

// Expire empties f once it has not changed for retryMillis.
func (f *Forgotten) Expire(nowMillis, retryMillis int64) {
	if f.seenMillis == 0 || f.seenMillis > nowMillis {
		f.seenMillis = nowMillis
	}
	if nowMillis-f.seenMillis >= retryMillis {
		*f = Forgotten{}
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
