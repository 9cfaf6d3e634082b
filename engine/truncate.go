package engine

import "millrace/engine/format"

// cut is where a segment ends after a truncation: behind the last batch that lies wholly below the offset.
type cut struct {
	pos              int64
	next             int64            // offset after the last batch that stays
	maxTime, maxBase int64            // of the batches that stay
	kept             format.KeptRange // likewise
}

// cutPosition finds the cut in g for a log that is to end at offset.
func (l *Log) cutPosition(g *segment, offset int64) (cut, error) {
	c := cut{next: g.base, maxTime: -1, maxBase: -1}
	x, err := l.e.indexOf(g)
	if err != nil {
		return c, err
	}
	s, err := l.openSegment(g)
	if err != nil {
		return c, err
	}
	defer s.close()
	s.x = x
	at, pos := s.lookup(offset)
	if pos > 0 {
		// Begin one entry earlier: the batch before an entry may be the last to stay.
		at, pos = s.lookupPosition(pos - 1)
	}
	early := x.Truncated(at + 1)
	if t, o, ok := early.Times.Last(); ok {
		c.maxTime, c.maxBase = t, o
	}
	for c.pos = pos; c.pos < s.size; {
		h, err := s.item(c.pos)
		if err != nil {
			return c, err
		}
		if h.NextOffset() > offset {
			break
		}
		if h.MaxTimestamp > c.maxTime {
			c.maxTime, c.maxBase = h.MaxTimestamp, h.BaseOffset
		}
		c.pos += h.Bytes()
		c.next = h.NextOffset()
	}
	c.kept = s.keptBefore(c.pos)
	return c, nil
}

// truncate removes everything from the end that op names on. A segment that holds it is sealed at the cut, and the next batch begins a
// new file. writeMu must be held.
func (m *mover) truncate(l *Log, op *logOp) error {
	m.s.e.o.onWindow(winTruncate)
	defer m.s.e.o.onWindow(winIdle)
	st, end := &l.stable, op.base
	keep := len(st.segments)
	for keep > 0 && st.segments[keep-1].base >= end {
		keep--
	}
	var g *segment // the one that holds end
	var c cut
	if keep > 0 && st.segments[keep-1].next > end {
		g = st.segments[keep-1]
		var err error
		if c, err = l.cutPosition(g, end); err != nil {
			return err
		}
		if c.pos == 0 {
			keep--
			g = nil
		}
	}
	if g != nil && !g.sealed && c.pos > st.written {
		// The cut lies in the tail block: what stays of it must reach the file now.
		m.begin(l)
		m.chunk.begin(st.tail[:c.pos-st.written])
		err := m.pad()
		m.end()
		if err != nil {
			return err
		}
	}
	st.mu.Lock()
	gone := st.segments[keep:]
	st.segments = append([]*segment(nil), st.segments[:keep]...)
	st.abandon(gone)
	if g != nil {
		g.size, g.next, g.maxTime, g.maxBase = c.pos, c.next, c.maxTime, c.maxBase
		g.sealed = true
		g.setKept(g.era, c.kept)
		if g.index != nil {
			g.index = g.index.Truncated(c.next)
		}
	}
	if len(gone) > 0 || g != nil {
		st.written, st.tail = 0, nil
	}
	st.size = 0
	for _, g := range st.segments {
		st.size += g.bytes()
	}
	st.end = end // even above the last batch: the batches behind the hole may never have been moved
	if st.end < st.start {
		st.start = st.end
	}
	st.mu.Unlock()
	format.CutBatches(end, st.producers, &st.epochs, &st.aborted, op.reopens...)
	if g != nil && g.index != nil {
		g.indexDirty = true
		return m.s.e.writeIndexFile(g)
	}
	return nil
}
