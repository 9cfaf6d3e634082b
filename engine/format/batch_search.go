package format

import (
	"bufio"
	"errors"
	"io"
	"slices"

	"github.com/klauspost/crc32"

	"millrace/engine/batch"
)

// Skip moves a scanner that has found damage to where the next batch begins, or to the position limit if none begins before it. That batch
// may be damaged too.
func (s *BatchScanner) Skip(limit int64) error {
	item, ok := s.Judge.ItemAt(s.Pos)
	if !ok {
		return s.search(limit)
	}
	to := s.Pos + item.Bytes() // the batch is damaged, but its length may be right
	if next, ok := s.Judge.ItemAt(to); ok && to < limit && s.sharesBlame(&item, &next) {
		to += next.Bytes()
	}
	if to == limit || to < limit && s.begins(to) {
		if !s.misplaced && !item.IsStub() { // otherwise a checksum has confirmed the length
			to = s.endByCRC(item.CRC, to)
		}
		s.Pos = to
		return nil
	}
	return s.search(limit)
}

// endByCRC returns where the damaged batch at Pos ends. A wrong length may reach over intact batches to the start of a later one. Then the
// CRC, which leaves out the length, matches before the claimed end. A search would take the value of a record for a batch.
func (s *BatchScanner) endByCRC(want uint32, claimed int64) int64 {
	at := s.Pos + crcCoversFrom
	r := bufio.NewReader(io.NewSectionReader(s.Judge.Segment, at, claimed-at))
	for sum, b := uint32(0), make([]byte, 1); ; at++ {
		if sum == want && at >= s.Pos+batch.HeaderSize && s.begins(at) {
			return at
		}
		if _, err := io.ReadFull(r, b); err != nil {
			return claimed
		}
		sum = crc32.Update(sum, Castagnoli, b)
	}
}

// sharesBlame reports whether two batches overlap among holes, so that nothing proves which of their base offsets is wrong.
func (s *BatchScanner) sharesBlame(item, next *Item) bool {
	return s.misplaced && !next.IsStub() && s.Judge.fits(&item.Header, s.Last) && s.Judge.indexed(s.Pos) < 0 &&
		s.Last+int64(item.LastOffsetDelta)+1 < next.BaseOffset && next.BaseOffset < item.NextOffset()
}

// search searches for the next intact batch byte by byte. The value of a record may look like a batch, so another batch or the end of the
// segment must follow it.
func (s *BatchScanner) search(limit int64) error {
	last := s.Last
	defer func() { s.Last = last }()
	for at := s.lenient.nextStored(s.Pos + 1); at+batch.HeaderSize <= limit; at = s.lenient.nextStored(at + 1) {
		s.Pos, s.Last = at, last
		b, err := s.Window(int(min(StubBytes, s.Size-at)))
		if err != nil {
			return err
		}
		// Skip to the next possible magic byte, because large parts may be zeros.
		ahead := s.Buf[at-s.At+MagicPos:]
		if skip := slices.IndexFunc(ahead, func(c byte) bool { return c == 2 || c == StubMagic }); skip != 0 {
			if skip < 0 {
				skip = len(ahead)
			}
			at += int64(skip) - 1
			continue
		}
		if item, err := ParseItem(b, s.Seed); err != nil || !s.Judge.fits(&item.Header, last) {
			continue
		}
		if _, _, err = s.Scan(); errors.As(err, new(*CorruptionError)) {
			continue
		}
		if err != nil || s.Pos == limit || s.Kept.File != 0 || s.begins(s.Pos) {
			s.Pos = at
			return err
		}
	}
	s.Pos = limit
	return nil
}

// begins reports whether a batch that fits into the segment seems to begin at pos.
func (s *BatchScanner) begins(pos int64) bool {
	item, ok := s.Judge.ItemAt(pos)
	return ok && s.Judge.fits(&item.Header, s.Last) && pos+item.Bytes() <= s.Size
}
