package segments

import (
	"fmt"
	"path/filepath"
	"slices"

	"millrace/engine/format"
	"millrace/engine/producer"
	"millrace/internal/disabledrules"
)

// The methods of this file are for recovery, while a single goroutine uses the List.

// Restore gives an empty List the state of a checkpoint entry. Segments with stubs still need Pin.
func (l *List) Restore(c *format.LogEntry) error {
	l.State = State{Seq: c.Seq, Run: c.Run, Epoch: c.Epoch, Epochs: c.Epochs, Aborted: c.Aborted, Quarantine: c.Quarantine}
	l.start, l.local, l.end, l.written, l.tail = c.Start, c.Local, c.End, c.Written, c.Tail
	if c.Producers != nil {
		var err error
		if l.Producers, err = producer.Decode(c.Producers); err != nil {
			return fmt.Errorf("engine: producers of log %d: %w", c.LogID, err)
		}
	}
	for i := range c.Segments {
		e := &c.Segments[i]
		g := &Segment{
			list: l, base: e.Base, generation: e.Generation, size: e.Size, next: e.Next, sealed: e.Sealed,
			maxTime: e.MaxTime, maxBase: e.MaxBase, created: e.Created, unstamped: e.Unstamped, hasFile: e.HasFile, kept: e.Kept, indexed: -1,
		}
		if !g.sealed {
			g.index, g.indexed = c.Active, c.Indexed
		}
		if g.maxTime < 0 && g.unstamped == 0 {
			l.date(g, c.Segments[i+1:])
		}
		l.dirMade = l.dirMade || g.hasFile
		l.size += g.bytes()
		l.segments = append(l.segments, g)
	}
	return nil
}

// date gives a time to a segment without timestamps that an earlier version or a repair has described. Its last batch came before
// the next segment began, or else before now. The next checkpoint stores that time, so that later starts do not renew it.
func (l *List) date(g *Segment, later []format.SegmentEntry) {
	if len(later) > 0 && later[0].Created > g.created {
		g.unstamped = later[0].Created
	} else {
		g.unstamped = l.store.o.Now().UnixMilli()
	}
	l.CheckpointDue.Store(true)
}

// Pin makes a restored segment with stubs one of p.
func (g *Segment) Pin(p *Pins) {
	kept := g.kept
	g.kept = format.KeptRange{First: kept.First}
	g.setKept(p, kept)
}

// MarkIncomplete notes that a file which the segment needs is missing or too short.
func (g *Segment) MarkIncomplete() { g.incomplete = true }

// CheckFile returns why the segment's file is missing or too short, or "". The content is checked when it is read.
func (g *Segment) CheckFile() (problem string, err error) {
	need := g.size
	if !g.sealed {
		need = g.list.written
	}
	if need == 0 {
		return "", nil
	}
	info, err := g.list.store.o.FS.Stat(g.Path())
	switch {
	case isMissing(err):
		return fmt.Sprintf("the segment's file is missing: offsets %d to %d", g.base, g.next-1), nil
	case err == nil && (info.IsDir || info.Size < need):
		return fmt.Sprintf("the segment's file has %d bytes, %d are needed: offsets %d to %d", info.Size, need, g.base, g.next-1), nil
	}
	return "", err
}

// FilesCutOff returns the kept files that end before a batch of the segment does, given the sizes of some. It stops at damage in the
// segment itself, which readers report.
func (g *Segment) FilesCutOff(sizes map[uint64]int64) (numbers []uint64) {
	_ = g.EachStub(func(item *format.Item) {
		if size, known := sizes[item.Kept.File]; known && item.Kept.Pos+int64(item.Size()) > size && !slices.Contains(numbers, item.Kept.File) {
			numbers = append(numbers, item.Kept.File)
		}
	})
	return numbers
}

// Named returns the segments that the checkpoint may name. Replay may have removed some of them.
func (l *List) Named() (ids []format.SegmentID) {
	for _, g := range slices.Concat(l.segments, l.obsolete) {
		ids = append(ids, format.SegmentID{Base: g.base, Generation: g.generation})
	}
	return ids
}

// InFolder returns a segment for each file in the log's folder, by generation. Those that the List does not have are gone.
func (l *List) InFolder() (map[uint64]*Segment, error) {
	names, err := l.store.o.FS.ReadDir(l.dir)
	if err != nil && !isMissing(err) {
		return nil, err
	}
	found := make(map[uint64]*Segment)
	for _, name := range names {
		if id, ok := format.ParseSegmentFile(name); ok && filepath.Ext(name) == ".log" {
			found[id.Generation] = &Segment{list: l, base: id.Base, generation: id.Generation, hasFile: true, gone: true}
		}
	}
	for _, g := range l.segments {
		if found[g.generation] != nil {
			found[g.generation] = g
		}
	}
	return found, nil
}

// HoldFor keeps the file until a checkpoint covers the in-place record seq. A file that is not part of the log is deleted then.
func (g *Segment) HoldFor(seq uint64) {
	if g.gone && g.lastSeq == 0 && !disabledrules.OrphanInPlace {
		g.list.obsolete = append(g.list.obsolete, g)
		g.list.CheckpointDue.Store(true)
	}
	g.lastSeq = max(g.lastSeq, seq)
}

// KeepBlocks keeps the whole blocks below a position as they are, because an in-place record needs them.
func (g *Segment) KeepBlocks(below int64) { g.filled = max(g.filled, below&^(format.BlockSize-1)) }
