package producer

import (
	"cmp"
	"maps"
	"math"
	"slices"
)

// The entries are linked in the order of their last change, so that the producer that has been silent for longest is
// found without a search. Appends wait meanwhile, and a log may have hundreds of thousands of producers.

// add adds an entry as the newest.
func (s *State) add(e *entry) {
	s.put(e)
	s.link(e)
}

// put adds an entry without linking it.
func (s *State) put(e *entry) {
	s.entries[e.producerID] = e
	if e.earlier != nil {
		s.extended++
	}
}

func (s *State) link(e *entry) {
	e.older, e.newer = s.newest, nil
	if s.newest == nil {
		s.oldest = e
	} else {
		s.newest.newer = e
	}
	s.newest = e
}

func (s *State) unlink(e *entry) {
	if e.older == nil {
		s.oldest = e.newer
	} else {
		e.older.newer = e.newer
	}
	if e.newer == nil {
		s.newest = e.older
	} else {
		e.newer.older = e.older
	}
}

// renew makes e the newest entry, after a change.
func (s *State) renew(e *entry) {
	e.seenMillis = 0
	if e != s.newest {
		s.unlink(e)
		s.link(e)
	}
}

func (s *State) forget(e *entry) {
	s.unlink(e)
	delete(s.entries, e.producerID)
	if e.earlier != nil {
		s.extended--
	}
	if s.removed++; s.removed > 64+4*len(s.entries) { // a map never gives its memory back
		entries := make(map[int64]*entry, len(s.entries))
		maps.Copy(entries, s.entries)
		s.entries, s.removed = entries, 0
	}
}

// linkAll links decoded entries, which are ordered by producer id.
func (s *State) linkAll(entries []*entry) {
	seen := func(e *entry) int64 {
		if e.seenMillis == 0 {
			return math.MaxInt64 // Expire has not seen it yet
		}
		return e.seenMillis
	}
	slices.SortFunc(entries, func(a, b *entry) int {
		return cmp.Or(cmp.Compare(seen(a), seen(b)), cmp.Compare(a.lastOffset(), b.lastOffset()), cmp.Compare(a.producerID, b.producerID))
	})
	for _, e := range entries {
		s.link(e)
	}
}

// Expire removes producers that have appended nothing for expirationMillis, except those with an open transaction. It
// uses the broker's clock: the time of an entry is the first call of Expire after its last batch. Kafka uses the
// batch's timestamp, and so removes a producer that writes old data at once, in the middle of its retries.
func (s *State) Expire(nowMillis, expirationMillis int64) {
	for e := s.newest; e != nil && (e.seenMillis == 0 || e.seenMillis > nowMillis); e = e.older {
		e.seenMillis = nowMillis
	}
	for e := s.oldest; e != nil && nowMillis-e.seenMillis >= expirationMillis; e = e.newer {
		if e.txnFirstOffset < 0 {
			s.forget(e)
		}
	}
}

// Shrink removes the producers that have been silent for longest until at most entriesMax are left, so that clients
// with ever new producer ids cannot grow the state without bounds. Producers with open transactions always stay.
func (s *State) Shrink(entriesMax int) {
	for e := s.oldest; e != nil && len(s.entries) > entriesMax; e = e.newer {
		if e.txnFirstOffset < 0 {
			s.forget(e)
		}
	}
}
