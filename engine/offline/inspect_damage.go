package offline

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
)

// wholeRun is an intact part of a segment.
type wholeRun struct {
	pos, end   int64 // bytes
	base, next int64 // offsets, including those that compaction has removed
}

// wholeRuns are the intact parts of a segment, in order. Damage separates them, and may precede the first and follow the last.
type wholeRuns struct {
	runs   []wholeRun
	broken bool     // damage follows the last run
	newest wholeRun // the last batch
	before int64    // offset after the batch before newest
	next   int64    // offset after newest
}

func (w *wholeRuns) add(b *inspectedBatch) {
	w.before, w.next = w.next, b.h.NextOffset()
	w.newest = wholeRun{pos: b.pos, end: b.end, base: b.h.BaseOffset, next: w.next}
	if w.broken || len(w.runs) == 0 {
		r := w.newest
		if !w.broken {
			r.base = w.before
		}
		w.runs, w.broken = append(w.runs, r), false
		return
	}
	r := &w.runs[len(w.runs)-1]
	r.end, r.next = w.newest.end, w.next
}

// takeBack removes the newest batch from the runs.
func (w *wholeRuns) takeBack() {
	r := &w.runs[len(w.runs)-1]
	if r.end, r.next = w.newest.pos, w.before; r.end == r.pos {
		w.runs = w.runs[:len(w.runs)-1]
	}
	w.next, w.newest = w.before, wholeRun{}
}

// resume moves a scan that found damage at pos to the next intact batch. It returns false if there is none.
func (s *inspectedSegment) resume(scan *format.BatchScanner, w *wholeRuns, pos int64) (bool, error) {
	w.broken = true
	scan.Pos, scan.Last = pos, w.next
	h, err := s.header(pos)
	if err != nil {
		return false, err
	}
	if h != nil && w.newest.base > w.before && h.BaseOffset < w.next && h.BaseOffset >= w.before && s.isWhole(pos, h) {
		// This batch begins below the end of the one before it, and that one had left offsets out. One of the two has a
		// wrong base offset, which no checksum covers. If this one begins where the other should have ended, the other
		// is wrong. Otherwise nothing proves which one is wrong, and both are dropped.
		goesOn := h.BaseOffset == w.before+w.newest.next-w.newest.base
		w.takeBack()
		if scan.Last = w.next; goesOn {
			return true, nil
		}
	}
	if h != nil {
		// The batch is damaged, but its length may be right.
		if to := pos + h.Bytes(); to == scan.Size {
			return false, nil
		} else if ok, err := s.begins(to, scan); ok || err != nil {
			scan.Pos = to
			return ok, err
		}
	}
	return s.search(scan)
}

// search searches for the next intact batch after scan.Pos, byte by byte. The value of a record may look like a batch,
// so another batch or the end of the segment must follow it.
func (s *inspectedSegment) search(scan *format.BatchScanner) (bool, error) {
	last := scan.Last
	for at := scan.Pos + 1; at+batch.HeaderSize <= scan.Size; at++ {
		scan.Pos, scan.Last = at, last
		b, err := scan.Window(int(min(format.StubBytes, scan.Size-at)))
		if err != nil {
			return false, err
		}
		// Skip to the next possible magic byte, because large parts may be zeros.
		ahead := scan.Buf[at-scan.At+format.MagicPos:]
		if skip := slices.IndexFunc(ahead, func(c byte) bool { return c == 2 || c == format.StubMagic }); skip != 0 {
			if skip < 0 {
				skip = len(ahead)
			}
			at += int64(skip) - 1
			continue
		}
		if _, err := format.ParseItem(b, s.seed); err != nil {
			continue
		}
		_, _, err = scan.Scan()
		var damage *format.CorruptionError
		if errors.As(err, &damage) {
			continue
		}
		if err != nil {
			return false, err
		}
		follows := scan.Pos == scan.Size
		if !follows {
			if follows, err = s.begins(scan.Pos, scan); err != nil {
				return false, err
			}
		}
		if follows {
			scan.Pos, scan.Last = at, last
			return true, nil
		}
	}
	return false, nil
}

// begins reports whether a batch that fits into the segment seems to begin at pos.
func (s *inspectedSegment) begins(pos int64, scan *format.BatchScanner) (bool, error) {
	h, err := s.header(pos)
	return h != nil && h.BaseOffset >= scan.Last && h.NextOffset() <= scan.Next && pos+h.Bytes() <= scan.Size, err
}

// header returns the batch header or the stub at pos, nil if there is none.
func (s *inspectedSegment) header(pos int64) (*format.Item, error) {
	if pos+batch.HeaderSize > s.e.Size {
		return nil, nil // see above
	}
	b := make([]byte, min(format.StubBytes, s.e.Size-pos))
	if err := format.ReadFull(s, b, pos); err != nil {
		return nil, err
	}
	h, err := format.ParseItem(b, s.seed)
	if err != nil {
		return nil, nil // see above
	}
	return &h, nil
}

// isWhole verifies the checksum of the batch at pos.
func (s *inspectedSegment) isWhole(pos int64, h *format.Item) bool {
	if h.IsStub() {
		return true // its checksum covers the base offset
	}
	b := make([]byte, min(int64(h.Size()), s.e.Size-pos))
	if format.ReadFull(s, b, pos) != nil {
		return false
	}
	_, err := batch.Validate(b)
	return err == nil
}

// readFile reads bytes of the file. Bytes that the device cannot read or that the file lacks are returned as zeros,
// which are no batch.
func (s *inspectedSegment) readFile(p []byte, pos int64) error {
	if s.f == nil {
		clear(p)
		return nil
	}
	if err := format.ReadFull(s.f, p, pos); !isUnreadable(err) {
		return err
	}
	for len(p) > 0 {
		n := min(len(p), int(format.BlockSize-pos%format.BlockSize))
		got, err := s.f.ReadAt(p[:n], pos)
		if got < n {
			if !isUnreadable(err) {
				return err
			}
			clear(p[got:n])
			if s.unreadable == nil {
				s.unreadable = make(map[int64]error)
			}
			s.unreadable[disk.AlignDown(pos)] = err
		}
		p, pos = p[n:], pos+int64(n)
	}
	return nil
}

func isUnreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// explain replaces the reason of a damaged batch with the device's error, if there was one.
func (s *inspectedSegment) explain(err error) error {
	var damage *format.CorruptionError
	if !errors.As(err, &damage) || s.unreadable == nil {
		return err
	}
	to := damage.Pos + batch.HeaderSize
	if h, err := s.header(damage.Pos); err == nil && h != nil {
		to = damage.Pos + h.Bytes()
	}
	for at := disk.AlignDown(damage.Pos); at < min(to, s.e.Size); at += format.BlockSize {
		switch why := s.unreadable[at]; {
		case errors.Is(why, syscall.EIO):
			damage.Reason = fmt.Sprintf("the device cannot read byte %d: %v", at, syscall.EIO)
			return damage
		case why != nil:
			damage.Reason = "the file is too short"
			return damage
		}
	}
	return err
}
