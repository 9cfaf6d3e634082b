package offline

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"millrace/engine/batch"
	"millrace/engine/format"
	"millrace/engine/producer"
)

// A batch that is damaged in its segment may be intact in the WAL (repair_salvage_wal.go), or in the salvage file of an attempt to
// heal the segment. The segment's new file gets these copies.

// salvaged is the intact copy of a damaged batch. Either bytes or record is set.
type salvaged struct {
	OffsetRange
	bytes  []byte
	record *walRecord
}

func (b *salvaged) read(x *inspector) (raw []byte, h batch.Header, err error) {
	if raw = b.bytes; b.record != nil {
		if raw, err = b.record.read(x); err != nil {
			return nil, h, err
		}
	}
	if h, err = batch.Validate(raw); err != nil {
		return nil, h, fmt.Errorf("a batch was intact, and is not when it is read again: %w", err)
	}
	return raw, h, nil
}

// addSalvageFiles adds the batches of a log's salvage files that lie in its holes, and that the WAL lacks.
func (r *repair) addSalvageFiles(st *checkedState) {
	var more []salvaged
	holes := st.unsalvaged()
	for _, d := range st.damaged {
		g := &st.entry.Segments[d.segment]
		for _, b := range format.ReadSalvage(r.x.fs, r.x.path(format.LogsName, st.dir, g.FileName("log"))) {
			if slices.ContainsFunc(holes, func(hole OffsetRange) bool {
				return hole.From <= b.BaseOffset && b.NextOffset() <= min(hole.To, g.Next)
			}) {
				more = append(more, salvaged{OffsetRange: OffsetRange{b.BaseOffset, b.NextOffset()}, bytes: b.Bytes})
			}
		}
	}
	if len(more) == 0 {
		return
	}
	if markers, err := r.lostMarkers(st, st.entry); err != nil || len(markers) > 0 {
		return // a marker that is written again may need any offset of a hole
	}
	st.salvage = append(st.salvage, more...)
	slices.SortFunc(st.salvage, func(a, b salvaged) int { return cmp.Compare(a.From, b.From) })
}

// salvageIn returns the salvaged batches that begin in [from, to).
func (st *checkedState) salvageIn(from, to int64) []salvaged {
	index := func(offset int64) int {
		i, _ := slices.BinarySearchFunc(st.salvage, offset, func(b salvaged, offset int64) int { return cmp.Compare(b.From, offset) })
		return i
	}
	return st.salvage[index(from):index(max(from, to))]
}

// unsalvaged returns what a log loses of its holes.
func (st *checkedState) unsalvaged() (lost []OffsetRange) {
	saved := st.salvage
	for _, hole := range st.Lost {
		from := hole.From
		for ; len(saved) > 0 && saved[0].From < hole.To; from, saved = saved[0].To, saved[1:] {
			if from < saved[0].From {
				lost = append(lost, OffsetRange{from, saved[0].From})
			}
		}
		if from < hole.To {
			lost = append(lost, OffsetRange{from, hole.To})
		}
	}
	return lost
}

// walkSaved visits the intact and the salvaged batches of a log in order, and calls gap for the offsets that are lost between them.
func (r *repair) walkSaved(st *checkedState, e *format.LogEntry, visit func(*inspectedBatch), gap func(from, to int64)) error {
	bridge := func(from, to int64) error {
		for _, b := range st.salvageIn(from, to) {
			raw, h, err := b.read(r.x)
			if err != nil {
				return err
			}
			gap(from, b.From)
			visit(&inspectedBatch{raw: raw, h: h})
			from = b.To
		}
		gap(from, to)
		return nil
	}
	damaged := st.damaged
	for i := range e.Segments {
		g := &e.Segments[i]
		runs := []wholeRun{{end: g.Size, base: g.Base, next: g.Next}}
		if len(damaged) > 0 && damaged[0].segment == i {
			runs, damaged = damaged[0].whole, damaged[1:]
		}
		at := g.Base
		for _, run := range runs {
			if err := bridge(at, run.base); err != nil {
				return err
			}
			if err := r.walkRun(st, e, g, run, visit); err != nil {
				return err
			}
			at = run.next
		}
		if err := bridge(at, g.Next); err != nil {
			return err
		}
	}
	return nil
}

// walkRun visits one intact part of a segment.
func (r *repair) walkRun(st *checkedState, e *format.LogEntry, g *format.SegmentEntry, run wholeRun, visit func(*inspectedBatch)) error {
	s, err := r.x.openSegmentFile(st.Shard, e, g)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	defer s.close()
	scan := s.scanner()
	scan.Pos, scan.Size = run.pos, run.end
	return s.walkOn(scan, func(b inspectedBatch) error {
		r.x.progress.add(int64(len(b.raw)))
		visit(&b)
		return nil
	})
}

// learnSalvage adds the effects of the salvaged batches to a rebuilt entry, whose epochs, producers and aborted transactions are
// those of its intact batches alone.
func (r *repair) learnSalvage(st *checkedState, e *format.LogEntry) error {
	if !st.rebuilt() || len(st.salvage) == 0 {
		return nil
	}
	var all format.LogEntry
	var producers *producer.State
	r.x.progress.begin("reading the producers of "+st.Name(), st.segmentBytes())
	apply := func(b *inspectedBatch) { producers = applyCommitted(&all, producers, b.raw, &b.h) }
	if err := r.walkSaved(st, e, apply, func(_, _ int64) {}); err != nil {
		return err
	}
	e.Epochs, e.Aborted, e.Epoch = all.Epochs, all.Aborted, max(e.Epoch, all.Epoch)
	e.Epochs.TruncateFromStart(e.Start)
	if producers != nil {
		e.Producers = producers.AppendTo(nil)
	}
	return nil
}

// bridge extends the segment to offset end with the salvaged batches, and fills what they leave.
func (w *segmentCopy) bridge(x *inspector, e *format.LogEntry, end int64) error {
	for ; len(w.salvage) > 0 && w.salvage[0].To <= end; w.salvage = w.salvage[1:] {
		raw, h, err := w.salvage[0].read(x)
		if err != nil {
			return err
		}
		if err := w.fill(e, h.BaseOffset); err != nil {
			return err
		}
		if err := w.add(raw, &h); err != nil {
			return err
		}
	}
	return w.fill(e, end)
}
