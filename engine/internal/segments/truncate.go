package segments

import (
	"millrace/engine/format"
	"millrace/engine/internal/window"
	"millrace/engine/producer"
)

// cut is where a segment ends after a truncation: behind the last batch that lies wholly below the offset.
type cut struct {
	pos              int64
	next             int64            // offset after the last batch that stays
	maxTime, maxBase int64            // of the batches that stay
	kept             format.KeptRange // likewise
}

// cutPosition finds the cut for a log that is to end at offset. Damage that begins below the offset stays, so that it is healed.
func (g *Segment) cutPosition(offset int64) (c cut, err error) {
	x, err := g.loadIndex()
	if err != nil {
		return c, err
	}
	at, pos := x.Offsets.Lookup(offset)
	if pos > 0 {
		// Begin one entry earlier: the batch before an entry may be the last to stay.
		at, pos = x.Offsets.LookupPosition(pos - 1)
	}
	first := cut{pos: pos, next: g.base, maxTime: -1, maxBase: -1, kept: g.kept}
	if t, o, ok := x.Truncated(at + 1).Times.Last(); ok {
		first.maxTime, first.maxBase = t, o
	}
	err = g.eachStretch(x, at, func() { c = first }, func(s *stretch) bool {
		switch {
		case s.from >= offset:
			return false
		case s.damage != nil:
		case s.next > offset:
			return true // the next batch shows whether the count of this one is right
		case s.MaxTimestamp > c.maxTime:
			c.maxTime, c.maxBase = s.MaxTimestamp, s.BaseOffset
		}
		c.pos, c.next = s.end, min(s.next, offset)
		return true
	})
	if err != nil || g.kept.First == 0 {
		return c, err
	}
	r, err := g.Open()
	if isDamage(err) {
		c.kept.Stubs, c.kept.Bytes = 0, 0 // as keptBefore counts stubs that it cannot read
		return c, nil
	}
	if err == nil {
		c.kept = r.keptBefore(c.pos)
		r.Close()
	}
	return c, err
}

// Truncate removes everything of l from end on, and opens the transactions again that lose their commit markers. A segment that has
// the offset is sealed at the cut, and the next batch begins a new file.
func (a *Appender) Truncate(l *List, end int64, reopens []producer.OpenTxn) error {
	l.store.o.OnWindow(window.Truncate)
	defer l.store.o.OnWindow(window.Idle)
	keep := len(l.segments)
	for keep > 0 && l.segments[keep-1].base >= end {
		keep--
	}
	var g *Segment // the one that holds end
	var c cut
	if keep > 0 && l.segments[keep-1].next > end {
		g = l.segments[keep-1]
		var err error
		if c, err = g.cutPosition(end); err != nil {
			return err
		}
		if c.pos == 0 {
			keep--
			g = nil
		}
	}
	if g != nil && !g.sealed && c.pos > l.written {
		// The cut lies in the tail block: what stays of it must reach the file now.
		a.begin(l)
		a.chunk.begin(l.tail[:c.pos-l.written])
		err := a.pad()
		a.finish()
		if err != nil {
			return err
		}
	}
	l.mu.Lock()
	gone := l.segments[keep:]
	l.segments = append([]*Segment(nil), l.segments[:keep]...)
	l.abandon(gone)
	if g != nil {
		g.size, g.next, g.maxTime, g.maxBase = c.pos, c.next, c.maxTime, c.maxBase
		g.sealed, g.cut = true, true
		g.setKept(g.pins, c.kept)
		if g.index != nil {
			g.index = g.index.Truncated(c.next)
		}
	}
	if len(gone) > 0 || g != nil {
		l.written, l.tail = 0, nil
	}
	l.size = 0
	for _, g := range l.segments {
		l.size += g.bytes()
	}
	l.end = end // even above the last batch: the batches behind the hole may never have been moved
	if l.end < l.start {
		l.start = l.end
	}
	l.mu.Unlock()
	format.CutBatches(end, l.Producers, &l.Epochs, &l.Aborted, reopens...)
	if g != nil && g.loadedIndex() != nil {
		g.indexDirty = true
		return g.writeIndexFile()
	}
	return nil
}
