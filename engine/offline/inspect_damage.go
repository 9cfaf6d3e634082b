package offline

import (
	"errors"
	"io"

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
	broken bool  // damage follows the last run
	next   int64 // offset after the last batch
}

func (w *wholeRuns) add(b *inspectedBatch) {
	switch {
	case w.broken:
		w.runs = append(w.runs, wholeRun{pos: b.pos, base: b.h.BaseOffset})
	case len(w.runs) == 0:
		w.runs = append(w.runs, wholeRun{pos: b.pos, base: w.next})
	}
	w.broken, w.next = false, b.h.NextOffset()
	r := &w.runs[len(w.runs)-1]
	r.end, r.next = b.end, w.next
}

// resume moves a scan that found damage at pos to the next batch. It returns false if there is none.
func (s *inspectedSegment) resume(scan *format.BatchScanner, w *wholeRuns, pos int64) (bool, error) {
	w.broken = true
	scan.Pos, scan.Last = pos, w.next
	err := scan.Skip(scan.Size)
	return scan.Pos < scan.Size, err
}

func isUnreadable(err error) bool {
	return format.Unreadable(err) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}
