package livekeys

import (
	"errors"
	"hash/maphash"
	"maps"

	"millrace/engine/batch"
)

// Read returns the first whole batches of the offsets [from, to) of a log. No bytes mean that it has none there.
type Read func(from, to int64) ([]byte, error)

var errOrder = errors.New("the batches are out of order")

// None stands for the offset of a key that a log lacks, or has deleted.
const None = -1

// version is a record of a key: its offset plus one, negated for a tombstone. 0 means none.
type version int64

func (v version) follows(o version) bool { return max(v, -v) > max(o, -o) }

// liveFrom returns the record's offset if it has a value and is not below start, and otherwise None.
func (v version) liveFrom(start int64) int64 {
	if int64(v) <= start {
		return None
	}
	return int64(v) - 1
}

type entry struct {
	newest   [2]version
	excluded bool
}

// Table has the newest record of each key in two logs, by the key's hash.
type Table struct {
	seed    maphash.Seed
	keysMax int
	mask    uint64 // only hashes without these bits are compared
	keys    map[uint64]entry
	// open has the records of each producer's transaction, in the log that is being added. pending counts them.
	open    map[int64]map[uint64]version
	pending int
}

// New returns an empty Table for about keysMax keys. Tables with the same seed give a key the same hash.
func New(seed maphash.Seed, keysMax int) *Table {
	return &Table{seed: seed, keysMax: keysMax, keys: map[uint64]entry{}}
}

// Share returns n if one of n keys is compared.
func (t *Table) Share() int64 { return int64(t.mask) + 1 }

// Add reads the offsets [from, to) of log 0 or 1. It excludes the keys of transactions that do not end there.
func (t *Table) Add(log int, read Read, from, to int64) error {
	t.open, t.pending = map[int64]map[uint64]version{}, 0
	err := eachBatch(read, from, to, func(b []byte, h *batch.Header) {
		switch {
		case h.IsControl():
			marker, _, err := batch.ParseMarker(b)
			t.end(log, h.ProducerID, marker == batch.Commit, err == nil)
		case h.IsTransactional():
			t.eachKey(b, h, func(hash uint64, v version) { t.hold(h.ProducerID, hash, v) })
		default:
			t.eachKey(b, h, func(hash uint64, v version) { t.put(log, hash, v) })
		}
	})
	for producer := range t.open {
		t.end(log, producer, false, false)
	}
	return err
}

// Exclude leaves out the keys that a log has in the offsets [from, to).
func (t *Table) Exclude(read Read, from, to int64) error {
	return eachBatch(read, from, to, func(b []byte, h *batch.Header) {
		if !h.IsControl() {
			t.eachKey(b, h, func(hash uint64, _ version) { delete(t.keys, hash) })
		}
	})
}

// Differences returns the keys whose live records differ, with their offsets in both logs. Records below start do not count.
func (t *Table) Differences(start int64) map[uint64][2]int64 {
	found := map[uint64][2]int64{}
	for hash, e := range t.keys {
		if live := [2]int64{e.newest[0].liveFrom(start), e.newest[1].liveFrom(start)}; live[0] != live[1] && !e.excluded {
			found[hash] = live
		}
	}
	return found
}

func (t *Table) put(log int, hash uint64, v version) {
	if e := t.keys[hash]; v.follows(e.newest[log]) {
		e.newest[log] = v
		t.keys[hash] = e
	}
}

func (t *Table) hold(producer int64, hash uint64, v version) {
	records := t.open[producer]
	if records == nil {
		records = map[uint64]version{}
		t.open[producer] = records
	}
	t.pending -= len(records)
	records[hash] = v
	t.pending += len(records)
}

// end ends a producer's transaction. known is false if its outcome is not.
func (t *Table) end(log int, producer int64, commits, known bool) {
	for hash, v := range t.open[producer] {
		if !known {
			t.keys[hash] = entry{excluded: true}
		} else if commits {
			t.put(log, hash, v)
		}
	}
	t.pending -= len(t.open[producer])
	delete(t.open, producer)
}

// fit halves the share of the compared keys until they fit.
func (t *Table) fit() {
	for len(t.keys)+t.pending > t.keysMax {
		t.mask, t.pending = t.mask<<1|1, 0
		maps.DeleteFunc(t.keys, func(hash uint64, _ entry) bool { return hash&t.mask != 0 })
		for _, records := range t.open {
			maps.DeleteFunc(records, func(hash uint64, _ version) bool { return hash&t.mask != 0 })
			t.pending += len(records)
		}
	}
}

// eachKey visits the compared keys of a batch.
func (t *Table) eachKey(b []byte, h *batch.Header, visit func(uint64, version)) {
	eachRecord(t.seed, b, h, func(r record) {
		if r.hash != noKey && r.hash&t.mask == 0 {
			visit(r.hash, r.version)
			t.fit() // one compressed batch may have any number of keys
		}
	})
}

// firstBatch checks the first batch of b, which must reach beyond an offset.
func firstBatch(b []byte, from int64) (h batch.Header, err error) {
	if err = h.Parse(b); err == nil {
		err = h.Verify(b[:min(h.Size(), len(b))])
	}
	if err == nil && h.NextOffset() <= from {
		err = errOrder
	}
	return h, err
}

func eachBatch(read Read, from, to int64, visit func([]byte, *batch.Header)) error {
	for from < to {
		b, err := read(from, to)
		if err != nil || len(b) == 0 {
			return err
		}
		for len(b) > 0 {
			h, err := firstBatch(b, from)
			if err != nil {
				return err
			}
			visit(b[:h.Size()], &h)
			from, b = h.NextOffset(), b[h.Size():]
		}
	}
	return nil
}
