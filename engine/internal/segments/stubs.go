package segments

import (
	"millrace/engine/format"
	"millrace/internal/disabledrules"
)

// takesStubs reports whether the log of the run may have stubs into the files of p: its active segment has some, or one of its last two
// segments has at least so many bytes.
func (a *Appender) takesStubs(p *Pins, least int64) bool {
	if a.pins == p {
		return true
	}
	segments := a.l.segments
	for _, g := range segments[max(0, len(segments)-2):] {
		if g.bytes() >= least {
			return true
		}
	}
	return false
}

// HasStubs reports whether the active segment has stubs. The write lock must be held.
func (l *List) HasStubs() bool {
	g := l.active()
	return g != nil && g.pins != nil
}

// leavesPins reports whether a batch, which gets a stub if it has Pins, cannot join the active segment for their sake.
func (a *Appender) leavesPins(b *Batch) bool {
	switch {
	case a.pos == 0:
		return false
	case b.Pins != nil:
		return a.pins != b.Pins && !(a.pins != nil && disabledrules.JoinEras)
	}
	return a.pins != nil && b.LSN > a.pins.EndLSN.Load()
}

// putStub adds the stub of a batch to the chunk.
func (a *Appender) putStub(b *Batch) error {
	if a.pins == nil {
		a.pins = b.Pins
	}
	a.kept.Add(b.Kept.File, len(b.Bytes))
	format.PutStub(a.stub[:], b.Bytes, b.Kept, a.l.seed)
	return a.put(a.stub[:])
}

// EachStub calls visit with the stubs of the segment, in order, up to the first damage. It blocks.
func (g *Segment) EachStub(visit func(*format.Item)) error {
	r, err := g.Open()
	if err != nil {
		return err
	}
	defer r.Close()
	return r.eachStub(0, r.size, visit)
}

func (r *Reader) eachStub(from, to int64, visit func(*format.Item)) (err error) {
	var item format.Item
	for ; from < to; from += item.Bytes() {
		if item, err = r.item(from); err != nil {
			return err
		}
		if item.IsStub() {
			visit(&item)
		}
	}
	return nil
}

// keptBefore returns the segment's range with the sums of the stubs before pos. It subtracts the stubs from pos on, which are few as a
// rule. If it cannot read them, it counts the others as far as it can.
func (r *Reader) keptBefore(pos int64) format.KeptRange {
	kept := r.kept
	if kept.First == 0 || disabledrules.CutKeepsSums {
		return kept
	}
	if cut, err := r.stubsIn(pos, r.size); err == nil {
		kept.Stubs, kept.Bytes = kept.Stubs-cut.Stubs, kept.Bytes-cut.Bytes
		return kept
	}
	left, _ := r.stubsIn(0, pos)
	kept.Stubs, kept.Bytes = left.Stubs, left.Bytes
	return kept
}

// stubsIn counts the stubs in [from, to).
func (r *Reader) stubsIn(from, to int64) (kept format.KeptRange, err error) {
	err = r.eachStub(from, to, func(item *format.Item) { kept.Add(item.Kept.File, item.Size()) })
	return kept, err
}
