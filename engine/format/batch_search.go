package format

import (
	"errors"

	"github.com/klauspost/crc32"

	"millrace/engine/batch"
)

// crcPieceBytes is how much of a damaged batch endByCRC reads at a time.
const crcPieceBytes = 16 << 10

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
	sum, buf := uint32(0), make([]byte, min(crcPieceBytes, claimed-s.Pos)+MagicPos)
	for at := s.Pos + crcCoversFrom; at < claimed; {
		// The piece includes the magic bytes of all batches that could begin in it. The CRC is compared only at these places.
		piece := buf[:min(int64(len(buf)), claimed+MagicPos-at, s.Size-at)]
		if len(piece) <= MagicPos || ReadFull(s.Judge.Segment, piece, at) != nil {
			break
		}
		summed, magic := 0, piece[MagicPos:]
		for i := nextMagic(magic); i < len(magic); i += 1 + nextMagic(magic[i+1:]) {
			sum, summed = crc32.Update(sum, Castagnoli, piece[summed:i]), i
			if end := at + int64(i); sum == want && end >= s.Pos+batch.HeaderSize && s.begins(end) {
				return end
			}
		}
		sum, at = crc32.Update(sum, Castagnoli, piece[summed:len(magic)]), at+int64(len(magic))
	}
	return claimed
}

// nextMagic returns the index of the first byte that could be the magic byte of a batch or a stub, or len(b).
func nextMagic(b []byte) int {
	for i, c := range b {
		if c == 2 || c == StubMagic {
			return i
		}
	}
	return len(b)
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
		if skip := nextMagic(s.Buf[at-s.At+MagicPos:]); skip != 0 {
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
