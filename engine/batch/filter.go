package batch

import (
	"cmp"
	"encoding/binary"
)

// FilterOptions say what Filter does with a batch.
type FilterOptions struct {
	// Keep reports whether a record stays. It is called in offset order, with the records as Scan gives them.
	Keep func(*Record) bool
	// RemoveAll removes all records without reading them. Keep is not called then.
	RemoveAll bool
	// RetainEmpty keeps the header of a batch that has lost all its records, because its offsets and its producer's
	// last sequence must stay known.
	RetainEmpty bool
	// DeleteHorizonMillis > 0 is written into a batch without a delete horizon if it is a control batch or keeps a tombstone.
	DeleteHorizonMillis int64
	// MaxUncompressed bounds the bytes of the records.
	MaxUncompressed int
	// SizeMax > 0 bounds the bytes of a batch that is written again. A larger one is ErrOversized.
	SizeMax int
}

// FilterResult is the result of Filter.
type FilterResult struct {
	Kept, Removed int  // records
	Changed       bool // the result differs from the batch
	Written       bool // false: nothing of the batch is left
}

// selection is the result of Filter's first pass over a batch.
type selection struct {
	kept         []uint64 // one bit for each record
	tombstone    bool     // among the kept records
	maxTimestamp int64    // of the kept records
}

// Filter appends to dst what is left of the whole batch b after o.Keep: the same
// base offset, last offset delta, offsets of the records, producer fields, leader
// epoch, timestamps and codec. A batch that loses nothing is copied as it is.
// It reads the records as a stream, and a second time if the batch changes.
// On error dst is returned unchanged.
func Filter(dst, b []byte, o FilterOptions) ([]byte, FilterResult, error) {
	h, err := parseWhole(b)
	if err != nil {
		return dst, FilterResult{}, err
	}
	sel, res := selection{}, FilterResult{Removed: int(h.NumRecords)}
	if !o.RemoveAll {
		if res, err = sel.choose(b, &h, &o); err != nil {
			return dst, FilterResult{}, err
		}
	}
	_, hasHorizon := h.DeleteHorizon()
	setHorizon := o.DeleteHorizonMillis > 0 && !hasHorizon && res.Kept > 0 && (sel.tombstone || h.IsControl())
	res.Changed = res.Removed > 0 || setHorizon
	switch {
	case !res.Changed && (res.Kept > 0 || o.RetainEmpty):
		res.Written = true
		return append(dst, b...), res, nil
	case res.Kept == 0 && !o.RetainEmpty:
		res.Changed = true
		return dst, res, nil
	}
	res.Written = true
	to := h
	to.NumRecords = int32(res.Kept)
	if setHorizon {
		to.Attributes |= attrDeleteHorizon
		to.BaseTimestamp = o.DeleteHorizonMillis
	}
	if res.Kept == 0 {
		to.Attributes &^= attrCodecMask // there is nothing to compress
	} else if !h.LogAppendTime() {
		to.MaxTimestamp = sel.maxTimestamp
	}
	out, err := sel.rewrite(dst, b, &h, &to, &o)
	if err != nil {
		return dst, FilterResult{}, err
	}
	return out, res, nil
}

// choose asks o.Keep about each record of the batch b, whose header is h, and counts the answers.
func (sel *selection) choose(b []byte, h *Header, o *FilterOptions) (res FilterResult, err error) {
	sel.maxTimestamp = NoTimestamp
	err = Scan(b, o.MaxUncompressed, func(rec *Record) bool {
		i := res.Kept + res.Removed
		if i%64 == 0 {
			sel.kept = append(sel.kept, 0)
		}
		if !o.Keep(rec) {
			res.Removed++
			return true
		}
		res.Kept++
		sel.kept[i/64] |= 1 << (i % 64)
		sel.tombstone = sel.tombstone || rec.IsTombstone()
		sel.maxTimestamp = max(sel.maxTimestamp, h.BaseTimestamp+rec.TimestampDelta)
		return true
	})
	return res, err
}

// rewrite appends a batch with the header to, and the kept records of the batch b, whose header is from.
func (sel *selection) rewrite(dst, b []byte, from, to *Header, o *FilterOptions) ([]byte, error) {
	w := newBatchWriter(dst, to.Codec(), cmp.Or(o.SizeMax, NoLimit))
	defer w.release()
	if to.NumRecords == 0 {
		return w.finish(*to)
	}
	s, err := openStream(b[HeaderSize:], from.Codec(), o.MaxUncompressed)
	defer s.close()
	for i := 0; i < int(from.NumRecords) && err == nil; i++ {
		if sel.kept[i/64]&(1<<(i%64)) != 0 {
			err = s.copyRecord(w, from.BaseTimestamp-to.BaseTimestamp)
		} else {
			err = s.copyRecord(nil, 0)
		}
	}
	if err != nil {
		return nil, err
	}
	return w.finish(*to)
}

// recordHeadMax is the largest size of a record's length, attributes and timestamp delta.
const recordHeadMax = binary.MaxVarintLen32 + 1 + binary.MaxVarintLen64

// copyRecord writes the next record to w with shift added to its timestamp delta, or skips it if w is nil. The record
// must have been checked.
func (s *stream) copyRecord(w *batchWriter, shift int64) error {
	if err := s.fill(recordHeadMax); err != nil {
		return err
	}
	raw := s.buf[s.pos:]
	length, n := varint32(raw)
	size := n + int(length)
	if w == nil {
		_, err := s.pass(size, nil)
		return err
	}
	if shift != 0 {
		delta, m := binary.Varint(raw[n+1:])
		s.pos, size = s.pos+n+1+m, size-n-1-m // the rest begins with the offset delta
		head := binary.AppendVarint(w.head[:0], int64(1+varintSize(delta+shift)+size))
		if err := w.write(binary.AppendVarint(append(head, raw[n]), delta+shift)); err != nil {
			return err
		}
	}
	_, err := s.pass(size, w.write)
	return err
}
