package livekeys

import (
	"cmp"
	"hash/maphash"

	"millrace/engine/batch"
)

// Copy is a log that has taken the batches of a source at their offsets, and has skipped offsets that the source had compacted away.
// Own must not be compacted while Stale runs, and Source must read one replica. Both may return batches that reach beyond the
// requested offsets.
type Copy struct {
	Own, Source Read
	// CatchUp waits until Own has all that the source has committed by now, and returns its end.
	CatchUp func() (int64, error)
	// KeysMax limits the keys in memory. Beyond it Own is read several times. The source is still read once.
	KeysMax int
}

// Stale returns the offset of a record in [start, end) that the copy misreads because it lacks a tombstone or a transaction marker,
// or None.
//
// A record that only the copy has was replaced or deleted at the source, and a tombstone that only the source has was skipped or
// purged here. Both put their key in doubt. The doubt is void if the copy has a later record of the key, or no live one.
func (c Copy) Stale(start, end int64) (int64, error) {
	s := &search{Copy: c, seed: maphash.MakeSeed(), open: map[int64]int64{}, stale: None}
	var err error
	for from := start; from < end && s.stale == None && err == nil; {
		doubts := map[uint64]version{}
		s.gone, s.unseen = newVersions(doubts), newVersions(doubts)
		if from, err = s.merge(from, end); err == nil && s.stale == None && s.size() > 0 {
			err = s.resolve(start, from)
		}
	}
	return s.stale, err
}

// search is the state of one call of Stale.
type search struct {
	Copy
	seed maphash.Seed
	// gone has the records that only the copy has, and unseen the tombstones that only the source has. They share their committed keys.
	gone, unseen *versions
	open         map[int64]int64 // by producer: a record of the transaction that is open in the copy where merge has arrived
	stale        int64
}

func (s *search) size() int { return len(s.gone.committed) + s.gone.held + s.unseen.held }

// merge reads both logs side by side and collects doubts. It returns the offset at which it has ended: to, or where the memory was full.
func (s *search) merge(from, to int64) (int64, error) {
	own, source := &cursor{read: s.Own, from: from, next: from, to: to}, &cursor{read: s.Source, from: from, next: from, to: to}
	for s.stale == None {
		if err := cmp.Or(own.load(), source.load()); err != nil {
			return 0, err
		}
		switch at := min(own.offset(), source.offset()); {
		case at >= to:
			return to, nil
		case s.size() >= s.KeysMax:
			return at, nil
		case own.isAtSameBatch(source):
			s.ownData(&own.header)
			own.skip()
			source.skip()
		case own.offset() == at && !own.decoded:
			own.decode(s.seed)
		case source.offset() == at && !source.decoded:
			source.decode(s.seed)
		default:
			s.compare(own, source, at)
		}
	}
	return to, nil
}

// compare takes the records that the logs have at an offset.
func (s *search) compare(own, source *cursor, at int64) {
	mine, here := own.take(at)
	theirs, there := source.take(at)
	switch h := &own.header; {
	case !here:
	case h.IsControl():
		if first, open := s.open[h.ProducerID]; open && h.NumRecords == 0 {
			s.stale = first // the source had emptied the marker when it was copied
		}
		delete(s.open, h.ProducerID)
		s.gone.end(h, own.raw)
	default:
		if s.ownData(h); !there {
			s.gone.add(h, mine)
		}
	}
	switch h := &source.header; {
	case !there:
	case h.IsControl():
		if first, open := s.open[h.ProducerID]; open && !here {
			s.stale = first
		}
		s.unseen.end(h, source.raw)
	case !here && theirs.version < 0:
		s.unseen.add(h, theirs)
	}
}

// ownData follows the transactions of the copy. A producer's next epoch proves that the transaction before it has ended.
func (s *search) ownData(h *batch.Header) {
	if !h.IsTransactional() || h.NumRecords == 0 {
		return
	}
	if t := s.gone.open[h.ProducerID]; t != nil && h.ProducerEpoch > t.epoch {
		s.stale = t.first
	}
	s.open[h.ProducerID] = h.BaseOffset
}

// resolve judges the doubts that merge has collected below an offset. The source compacts only ended transactions, and only because of
// committed records. So after CatchUp the copy has whatever has replaced a record, and the marker of its transaction, or has missed them.
func (s *search) resolve(start, merged int64) error {
	end, err := s.CatchUp()
	if err == nil {
		err = eachBatch(s.unseen.whileOpen(s.Source), merged, end, func(b []byte, h *batch.Header) {
			if h.IsControl() {
				s.unseen.end(h, b)
			}
		})
	}
	if err == nil {
		err = s.endOwnTransactions(merged, end)
	}
	if err != nil || s.stale != None {
		return err
	}
	doubts, newest := s.gone.committed, newVersions(map[uint64]version{})
	err = eachBatch(s.Own, start, end, func(b []byte, h *batch.Header) {
		if h.IsControl() {
			newest.end(h, b)
			return
		}
		eachRecord(s.seed, b, h, func(r record) {
			if r.hash != noKey && doubts[r.hash] != 0 {
				newest.add(h, r)
			}
		})
	})
	for hash, v := range newest.committed {
		if !v.follows(doubts[hash]) {
			s.stale = max(s.stale, v.liveFrom(start))
		}
	}
	return err
}

// endOwnTransactions looks in the offsets [from, to) of the copy for the markers of the transactions that have lost records at the source.
func (s *search) endOwnTransactions(from, to int64) error {
	err := eachBatch(s.gone.whileOpen(s.Own), from, to, func(b []byte, h *batch.Header) {
		switch t := s.gone.open[h.ProducerID]; {
		case t == nil:
		case h.IsControl() && h.NumRecords > 0:
			s.gone.end(h, b)
		case h.IsControl() || h.ProducerEpoch > t.epoch:
			s.stale = t.first
		}
	})
	for _, t := range s.gone.open {
		s.stale = max(s.stale, t.first)
	}
	return err
}

// versions has the newest version of some keys in one log. Records of a transaction count from its commit on.
type versions struct {
	committed map[uint64]version
	open      map[int64]*transaction // by producer
	held      int                    // counts the keys in open
}

type transaction struct {
	first int64 // the offset of the first record that was added
	epoch int16
	keys  map[uint64]version
}

func newVersions(committed map[uint64]version) *versions {
	return &versions{committed: committed, open: map[int64]*transaction{}}
}

func (v *versions) add(h *batch.Header, r record) {
	if !h.IsTransactional() {
		v.commit(r.hash, r.version)
		return
	}
	t := v.open[h.ProducerID]
	if t == nil {
		t = &transaction{first: r.offset(), epoch: h.ProducerEpoch, keys: map[uint64]version{}}
		v.open[h.ProducerID] = t
	}
	v.held -= len(t.keys)
	t.keys[r.hash] = r.version
	v.held += len(t.keys)
}

func (v *versions) commit(hash uint64, newer version) {
	if newer.follows(v.committed[hash]) {
		v.committed[hash] = newer
	}
}

// end ends the transaction of a control batch's producer.
func (v *versions) end(h *batch.Header, b []byte) {
	t := v.open[h.ProducerID]
	if t == nil {
		return
	}
	if marker, _, err := batch.ParseMarker(b); err == nil && marker == batch.Commit {
		for hash, newer := range t.keys {
			v.commit(hash, newer)
		}
	}
	v.held -= len(t.keys)
	delete(v.open, h.ProducerID)
}

// whileOpen returns a log that ends when no transaction is open.
func (v *versions) whileOpen(read Read) Read {
	return func(from, to int64) ([]byte, error) {
		if len(v.open) == 0 {
			return nil, nil
		}
		return read(from, to)
	}
}
