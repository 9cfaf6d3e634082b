package livekeys

import (
	"hash/maphash"
	"math"

	"millrace/engine/batch"
)

// record is the hash of a key, with its version.
type record struct {
	hash    uint64
	version version
}

// noKey is the hash of a record without a key, and of a transaction marker.
const noKey = 0

func (r record) offset() int64 { return int64(max(r.version, -r.version)) - 1 }

// eachRecord visits the records of a batch. Compaction never changes a batch that cannot be decoded, so all copies give the same
// records for it.
func eachRecord(seed maphash.Seed, b []byte, h *batch.Header, visit func(record)) {
	_ = batch.Scan(b, batch.NoLimit, func(in *batch.Record) bool {
		r := record{noKey, version(h.BaseOffset + int64(in.OffsetDelta) + 1)}
		if in.Key != nil {
			r.hash = maphash.Bytes(seed, in.Key)
		}
		if in.IsTombstone() {
			r.version = -r.version
		}
		visit(r)
		return true
	})
}

// cursor walks through the offsets [from, to) of a log. It decodes a batch only on request.
type cursor struct {
	read           Read
	from, next, to int64  // next is the offset after the current batch
	rest           []byte // the batches that were read with the current one

	raw     []byte // the current batch; nil at the end
	header  batch.Header
	decoded bool
	records []record // those of the decoded batch that are not taken yet
}

// load moves on to the next batch if the current one is used up.
func (c *cursor) load() (err error) {
	if c.raw != nil && (!c.decoded || len(c.records) > 0) {
		return nil
	}
	if c.raw, c.decoded = nil, false; len(c.rest) == 0 && c.next < c.to {
		c.rest, err = c.read(c.next, c.to)
	}
	if err != nil || len(c.rest) == 0 {
		c.next = c.to
		return err
	}
	if c.header, err = firstBatch(c.rest, c.next); err == nil {
		c.raw, c.rest, c.next = c.rest[:c.header.Size()], c.rest[c.header.Size():], c.header.NextOffset()
	}
	return err
}

// offset returns the lowest offset that the next record may have.
func (c *cursor) offset() int64 {
	switch {
	case c.raw == nil:
		return math.MaxInt64
	case c.decoded:
		return c.records[0].offset()
	}
	return max(c.header.BaseOffset, c.from)
}

// isAtSameBatch reports whether both cursors are before equal batches of data.
func (c *cursor) isAtSameBatch(o *cursor) bool {
	return c.raw != nil && o.raw != nil && !c.decoded && !o.decoded && !c.header.IsControl() &&
		c.header.BaseOffset == o.header.BaseOffset && c.header.CRC == o.header.CRC
}

func (c *cursor) skip() { c.raw = nil }

// decode lists the records of the current batch. A control batch has one, even if compaction has emptied it.
func (c *cursor) decode(seed maphash.Seed) {
	if c.decoded = true; c.header.IsControl() {
		c.records = []record{{noKey, version(c.next)}}
		return
	}
	eachRecord(seed, c.raw, &c.header, func(r record) {
		if r.offset() >= c.from {
			c.records = append(c.records, r)
		}
	})
}

// take removes the next record if it is at an offset.
func (c *cursor) take(at int64) (r record, ok bool) {
	if ok = c.offset() == at; ok {
		r, c.records = c.records[0], c.records[1:]
	}
	return r, ok
}
