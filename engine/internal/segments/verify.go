package segments

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"millrace/engine/format"
)

// Verified is the result of verifying a part of a log.
type Verified struct {
	Next   int64 // where to continue
	Bytes  int64 // that were read
	Damage []Damage
}

// isDamage reports whether a read has failed for the stored bytes.
func isDamage(err error) bool {
	_, corrupt := errors.AsType[*format.CorruptionError](err)
	return corrupt || format.Unreadable(err)
}

// Report passes the error of a read within the offsets [from, to) to Suspect, if it means damage. It returns the error.
func (l *List) Report(from, to int64, err error) error {
	if err != nil && l.Suspect != nil && isDamage(err) {
		l.Suspect(from, max(to, from+1), err)
	}
	return err
}

// Incomplete returns the segments that MarkIncomplete has marked.
func (l *List) Incomplete() (all []Damage) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, g := range l.segments {
		if g.incomplete {
			all = append(all, Damage{From: g.base, To: g.next, File: g.Path(), Pos: -1, Reason: "the file, or a kept file that it needs, is missing or too short"})
		}
	}
	return all
}

// Verify reads about maxBytes of the batches in [from, to) from the device. It returns fs.ErrNotExist if the segment is gone. It takes the
// write lock for a moment.
func (g *Segment) Verify(from, to int64, maxBytes int) (v Verified, err error) {
	r, err := g.judgedSnapshot()
	if err != nil {
		return v, err
	}
	defer r.Close()
	v.Next = min(to, r.next)
	err = r.walkFrom(from, func(s *stretch) error {
		d := s.damage
		if d != nil && d.From == d.To { // a neighbour has taken its offsets, and nobody could ask for an empty range
			d.From, d.To = max(d.From-1, g.base), min(d.To+1, r.next)
		} else if s.from >= to {
			return io.EOF
		}
		if n := len(v.Damage); d != nil && n > 0 && v.Damage[n-1].To >= d.From {
			v.Damage[n-1].To = d.To
		} else if d != nil {
			v.Damage = append(v.Damage, *d)
		}
		// No step ends with a loose batch, because the next one would begin behind such damage.
		if v.Bytes += max(int64(len(s.bytes)), s.end-s.pos); !s.loose && (v.Bytes >= int64(maxBytes) || s.next >= to) {
			v.Next = min(to, s.next)
			return io.EOF
		}
		return nil
	})
	if err == nil && v.Next == r.next {
		g.mendIndexFile()
	}
	return v, err
}

// ReadIntact is Read for a segment that may be damaged: it appends verified batches from the device to dst, and ends before damage. It
// takes the write lock for a moment.
func (l *List) ReadIntact(q *Request, dst []byte) (_ []byte, read Result, err error) {
	read.NextOffset = q.Offset
	g := l.Locate(q.Offset).Segment
	if g == nil {
		return dst, read, fs.ErrNotExist
	}
	r, err := g.judgedSnapshot()
	if err != nil {
		return dst, read, err
	}
	defer r.Close()
	err = r.walkFrom(q.Offset, func(s *stretch) error {
		full := read.Bytes+len(s.bytes) > min(q.MaxBytes, residentMax)
		if read.Bytes == 0 {
			full = len(s.bytes) > q.MaxBytes && !q.MinOne
		}
		switch d := s.damage; {
		case d != nil && read.Bytes == 0 && s.from < q.UpTo:
			return l.Report(d.From, d.To, &format.CorruptionError{File: d.File, Pos: d.Pos, Reason: fmt.Sprintf("offsets %d to %d: %s", d.From, d.To-1, d.Reason)})
		case d != nil, full, s.next > q.UpTo:
			return io.EOF
		}
		dst, read = append(dst, s.bytes...), Result{Bytes: read.Bytes + len(s.bytes), NextOffset: s.next}
		return nil
	})
	return dst, read, err
}

// readAround serves the intact batches of a read that has met damage. The damage may lie before its offset, or far behind it.
func (l *List) readAround(q *Request, dst []Span, cause error) ([]Span, Result, error) {
	none := Result{NextOffset: q.Offset}
	if !q.MayBlock {
		return dst, none, ErrWouldBlock
	}
	b, read, err := l.ReadIntact(q, nil)
	if err != nil || len(b) == 0 {
		return dst, none, err
	}
	_ = l.Report(l.entryBefore(q.Offset), read.NextOffset+1, cause) // the read itself succeeds
	return append(dst, Span{Mem: b, Len: len(b), Owner: noRelease{}}), read, nil
}

// entryBefore returns the offset at which the search for an offset begins.
func (l *List) entryBefore(offset int64) int64 {
	g := l.Locate(offset).Segment
	l.mu.Lock()
	defer l.mu.Unlock()
	if g != nil && g.index != nil {
		offset, _ = g.index.Offsets.Lookup(offset)
	}
	return offset
}
