package segments

import (
	"cmp"
	"errors"
	"fmt"

	"millrace/engine/batch"
	"millrace/internal/disabledrules"
)

// Source returns the first batches of the offsets [from, to) of another copy of a log. No bytes mean that the copy has a hole there.
type Source func(from, to int64) ([]byte, error)

var (
	// ErrNoIntactCopy means that no source has delivered one of the damaged batches.
	ErrNoIntactCopy = errors.New("no intact copy was found")
	// ErrCopiesDiffer means that compaction or a repair has left the sources with other batches than those that were lost.
	ErrCopiesDiffer = errors.New("the other copies have other batches than those that were lost")
)

// Splice reads a segment, and takes the damaged batches from other copies.
//
// A fetched batch with the right checksum, offset and leader epoch is the one that was appended there, but compaction may have thinned it
// or removed its neighbours. Records from one replica must not meet the tombstones and markers of another. So the result must have exactly
// the size that the segment had, unless the log is not compacted and the sources had a record for every offset.
type Splice struct {
	Sources   []Source // asked in this order for each piece
	Start     int64    // damaged batches below this offset are left out
	Compacted bool
	Add       func([]byte, *batch.Header) error // gets each batch of the result
}

// splicing is one run of a Splice.
type splicing struct {
	*Splice
	r       *Reader
	next    int64 // offset after the last batch that was added
	bytes   int64
	fetched bool
	thinned bool // a source has left out records

	lost      int64 // bytes of damage since the last batch that was kept
	doubt     error // why no source has confirmed that batch, if it is loose
	misplaced error // the doubt about a batch that leaves the damage beside it too few offsets
}

// Run passes all batches of a segment to Add. It reports whether the segment needs to be replaced by them. It takes the write lock for a moment.
func (p *Splice) Run(g *Segment) (damaged bool, err error) {
	r, err := g.judgedSnapshot()
	if err != nil {
		return false, err
	}
	defer r.Close()
	x, pending := splicing{Splice: p, r: r, next: g.base}, false
	err = r.walkFrom(g.base, func(s *stretch) error {
		wrong, doubt := s.damage != nil, error(nil)
		if s.loose {
			wrong, doubt = x.contradicted(&s.Header)
		}
		if wrong {
			damaged, pending, x.lost = true, true, x.lost+s.end-s.pos
			return nil
		}
		if pending {
			if err := x.fill(s.from, doubt); err != nil {
				return err
			}
			pending = false
		}
		x.lost, x.doubt = 0, doubt
		return x.add(s.bytes, &s.Header)
	})
	if err == nil && pending {
		err = x.fill(r.next, nil)
	}
	if err == nil && damaged && !x.restores() {
		err = ErrCopiesDiffer
	}
	return damaged || g.incomplete, cmp.Or(err, x.misplaced)
}

// contradicted reports whether a source has another batch at the offsets of a loose one. Batches that compaction or a repair may have
// changed prove nothing. A batch that no source confirms is in doubt: it may be the only copy, and fill decides.
func (x *splicing) contradicted(own *batch.Header) (_ bool, doubt error) {
	_, headers, err := x.fetch(own.BaseOffset, x.r.next)
	if len(headers) == 0 {
		return false, cmp.Or(err, ErrCopiesDiffer)
	}
	switch other := &headers[0]; {
	case other.BaseOffset >= own.NextOffset() || other.NumRecords == 0 || own.NumRecords == 0:
		return false, ErrCopiesDiffer
	case other.BaseOffset != own.BaseOffset || other.LastOffsetDelta != own.LastOffsetDelta:
		return true, nil
	case other.CRC == own.CRC:
		return false, nil
	default:
		return other.NumRecords > other.LastOffsetDelta && !x.Compacted && x.r.g.Cleaned() == 0, ErrCopiesDiffer
	}
}

// fill replaces the damage below an offset. A batch that has moved into the damage hides some of its offsets. So beside a batch that is
// in doubt, the sources must deliver as many bytes as were lost.
func (x *splicing) fill(to int64, doubt error) error {
	want, whole := x.bytes+x.lost, x.next >= x.Start
	err := x.fetchUpTo(to)
	if whole && x.bytes < want {
		x.misplaced = cmp.Or(x.misplaced, x.doubt, doubt)
	}
	return err
}

// restores reports whether the result has the records that the segment had. The size alone cannot tell that if damaged batches are left
// out, below the log start or behind a truncation.
func (x *splicing) restores() bool {
	if x.next != x.r.next {
		return false
	}
	return x.bytes == x.r.kept.RecordBytes(x.r.size) || !x.fetched || !x.thinned && !x.Compacted && x.r.g.Cleaned() == 0 || disabledrules.SpliceAnyCopy
}

func (x *splicing) add(b []byte, h *batch.Header) error {
	x.next, x.bytes = h.NextOffset(), x.bytes+int64(len(b))
	return x.Add(b, h)
}

// fetchUpTo adds the batches that the sources have below an offset.
func (x *splicing) fetchUpTo(to int64) error {
	for from := max(x.next, x.Start); from < to; {
		x.fetched = true
		b, headers, err := x.fetch(from, to)
		if err != nil || len(headers) == 0 {
			x.thinned = true
			return err
		}
		for i := range headers {
			h := &headers[i]
			x.thinned = x.thinned || h.BaseOffset > from || h.NumRecords <= h.LastOffsetDelta
			if err := x.add(b[:h.Size()], h); err != nil {
				return err
			}
			b, from = b[h.Size():], h.NextOffset()
		}
	}
	return nil
}

// fetch returns the first response that begins with an intact batch, or that is empty.
func (x *splicing) fetch(from, to int64) (b []byte, headers []batch.Header, err error) {
	reasons := ""
	for _, source := range x.Sources {
		if b, err = source(from, to); err == nil {
			headers, err = x.intact(b, from, to)
		}
		if err == nil || len(headers) > 0 {
			return b, headers, nil
		}
		reasons += "; " + err.Error()
	}
	return nil, nil, fmt.Errorf("offset %d: %w%s", from, ErrNoIntactCopy, reasons)
}

// intact returns the headers of the batches of a response below the offset to, up to the first one that does not belong in this log.
func (x *splicing) intact(b []byte, from, to int64) (headers []batch.Header, _ error) {
	for last := x.next; len(b) > 0; {
		var h batch.Header
		err := h.Parse(b)
		if err == nil {
			err = h.Verify(b[:min(h.Size(), len(b))])
		}
		switch {
		case err != nil, h.BaseOffset >= to:
			return headers, err
		case h.BaseOffset < last || h.NextOffset() <= from || h.NextOffset() > to:
			return headers, fmt.Errorf("a copy has a batch of the offsets %d to %d", h.BaseOffset, h.LastOffset())
		}
		if problem := x.r.judge.EpochProblem(&h); problem != "" && !disabledrules.SpliceAnyEpoch {
			return headers, errors.New("in a copy, " + problem)
		}
		headers, b, last = append(headers, h), b[h.Size():], h.NextOffset()
	}
	return headers, nil
}
