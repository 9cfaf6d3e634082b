package offline

import (
	"cmp"
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"millrace/engine/format"
	"millrace/engine/producer"
)

// rebuiltIndexBytes is the distance between the index entries of a rebuilt active segment.
const rebuiltIndexBytes = 64 << 10

// foundSegment is a file in a log's folder, or the active segment of an entry, which has its tail.
type foundSegment struct {
	format.SegmentEntry
	written   int64
	tail      []byte
	lastEpoch int32
	broken    bool // it was sealed, and more than padding follows its last intact batch
}

// rebuildEntry makes the entry of a log from the batches of its segments.
func (x *inspector) rebuildEntry(id uint64, p Partition, m *remains) (*format.LogEntry, error) {
	e := &format.LogEntry{LogID: id, TopicID: p.TopicID, Topic: p.Topic, Partition: p.Number, Quarantine: "its entry is rebuilt from its segments"}
	found, err := x.findSegments(e, m)
	if err != nil {
		return nil, err
	}
	var breaks []int64
	for _, f := range found {
		if f.broken {
			breaks = append(breaks, f.Next)
		}
	}
	var producers *producer.State
	for _, f := range chooseSegments(slices.DeleteFunc(found, func(f *foundSegment) bool { return f.Next == f.Base })) {
		g := format.SegmentEntry{Base: f.Base, Next: f.Base, Generation: f.Generation, MaxTime: -1, MaxBase: -1, Sealed: f.Sealed, HasFile: f.HasFile}
		index, indexed := format.NewSegmentIndex(g.Base), int64(-1)
		err := x.walkFound(m.shard, e, f, func(b inspectedBatch) {
			if b.h.NumRecords > 0 && b.h.MaxTimestamp > g.MaxTime {
				g.MaxTime, g.MaxBase = b.h.MaxTimestamp, b.h.BaseOffset
			}
			if b.pos-indexed > rebuiltIndexBytes && !g.Sealed {
				index.Add(b.h.BaseOffset, b.pos, g.MaxTime, g.MaxBase)
				indexed = b.pos
			}
			if b.kept.File != 0 {
				g.Kept.Add(b.kept.File, b.h.Size())
			}
			g.Size, g.Next = b.end, b.h.NextOffset()
			producers = applyCommitted(e, producers, b.raw, &b.h)
		})
		if err != nil {
			return nil, err
		}
		if !g.Sealed { // the check finds the batches of the tail that are damaged
			g.Size, g.Next = f.Size, f.Next
			e.End, e.Written, e.Tail, e.Active, e.Indexed = f.Next, f.written, f.tail, index, indexed
		}
		if g.Created = max(x.meta.ClockMillis, g.MaxTime); g.Size > 0 {
			e.Segments = append(e.Segments, g)
		}
	}
	if producers != nil {
		e.Producers = producers.AppendTo(nil)
	}
	missing, err := x.missingSegments(e)
	if err != nil {
		return nil, err
	}
	claimGaps(e.Segments, append(breaks, missing...))
	m.setStart(e, p)
	return e, e.Check()
}

// missingSegments returns the base offsets of the segments of which only the index is left. It leaves out those that are older than
// the segment before them, because compaction may have replaced them.
func (x *inspector) missingSegments(e *format.LogEntry) (bases []int64, _ error) {
	names, err := x.fs.ReadDir(x.path(format.LogsName, format.LogDir(e.Topic, e.Partition, e.LogID)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	slices.Sort(names)
	for _, name := range names {
		id, ok := format.ParseSegmentFile(name)
		if _, there := slices.BinarySearch(names, format.SegmentFile(id.Base, id.Generation, "log")); !ok || there {
			continue
		}
		i, _ := slices.BinarySearchFunc(e.Segments, id.Base, func(g format.SegmentEntry, base int64) int { return cmp.Compare(g.Base, base) })
		if i > 0 && e.Segments[i-1].Generation < id.Generation {
			bases = append(bases, id.Base)
		}
	}
	return bases, nil
}

// claimGaps extends a segment up to the next one if a file breaks off or is missing between them. The check then finds those offsets damaged,
// where they would pass for a gap that compaction has left.
func claimGaps(segments []format.SegmentEntry, breaks []int64) {
	for i := 1; i < len(segments); i++ {
		g, next := &segments[i-1], segments[i].Base
		if slices.ContainsFunc(breaks, func(at int64) bool { return g.Next <= at && at < next }) {
			g.Next, g.Size = next, g.Size+1 // the damage then lies behind the last intact batch, not in it
		}
	}
}

// flushRebuilt makes the segments of rebuilt entries durable. A killed broker may not have flushed what no checkpoint named.
func (c *checker) flushRebuilt() error {
	for _, st := range c.sorted() {
		if st.entry == nil || st.entry.Seq != 0 {
			continue
		}
		dir := c.x.path(format.LogsName, st.dir)
		for _, g := range st.entry.Segments {
			f, err := c.x.fs.OpenFile(filepath.Join(dir, g.FileName("log")), os.O_WRONLY, 0)
			if err == nil {
				err = errors.Join(f.Fdatasync(), f.Close())
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		for _, dir := range []string{dir, filepath.Dir(dir)} { // also without segments: a deleted file must not come back
			if err := c.x.fs.SyncDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// setStart gives a rebuilt entry its log start. Without an earlier entry, records that were deleted from the first segment are back.
func (m *remains) setStart(e *format.LogEntry, p Partition) {
	if len(e.Segments) > 0 {
		e.Start = e.Segments[0].Base
	}
	if m.st != nil {
		e.Start = max(e.Start, m.st.first())
	}
	if h := m.hint; h != nil {
		live := withoutDeleted(e.Segments, h)
		if first := confirmedStart(h, p); first == h.End && first >= e.End || len(live) > 0 && first < live[0].Next {
			e.Start = max(e.Start, first)
		}
	}
	if len(e.Segments) == 0 {
		e.Start = max(e.Start, p.RemoteEnd)
	}
	e.End, e.HW = max(e.End, e.Start), e.Start
	if local := e.Start; p.Run != 0 && p.RemoteStart < local && local <= p.RemoteEnd {
		e.Start = p.RemoteStart
		e.SetLocal(local, p.Run)
	}
	e.Epochs.TruncateFromStart(e.Start)
}

// withoutDeleted skips the segments that the entry h had deleted, and whose files a crash has left: they lie before its first segment
// and are older. The last one always stays.
func withoutDeleted(segments []format.SegmentEntry, h *format.LogEntry) []format.SegmentEntry {
	for len(segments) > 1 && len(h.Segments) > 0 && segments[0].Next <= h.Segments[0].Base && segments[0].Generation < h.Segments[0].Generation {
		segments = segments[1:]
	}
	return segments
}

// confirmedStart returns the first local offset of an entry from a damaged frame, as far as something else confirms it. One that is
// too high would delete intact records.
func confirmedStart(h *format.LogEntry, p Partition) int64 {
	if first := max(h.Start, h.Local); first == h.End && len(h.Segments) == 0 {
		return first
	}
	start := int64(0)
	if epochs := h.Epochs.Entries(); len(epochs) > 0 {
		start = min(h.Start, epochs[0].StartOffset) // the oldest epoch moves with the log start
	} else if h.Start == h.End {
		start = h.Start
	}
	if h.Local <= p.RemoteEnd {
		return max(start, h.Local)
	}
	return start
}

// findSegments returns the segments that a log may have, each with the offsets that it holds.
func (x *inspector) findSegments(e *format.LogEntry, m *remains) (found []*foundSegment, err error) {
	dir := x.path(format.LogsName, format.LogDir(e.Topic, e.Partition, e.LogID))
	names, err := x.fs.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	slices.Sort(names)
	for _, name := range names {
		if id, ok := format.ParseSegmentFile(name); ok && filepath.Ext(name) == ".log" {
			info, err := x.fs.Stat(filepath.Join(dir, name))
			if err != nil {
				return nil, err
			}
			g := format.SegmentEntry{Base: id.Base, Next: math.MaxInt64, Generation: id.Generation, Size: info.Size, Sealed: true, HasFile: true}
			found = append(found, &foundSegment{SegmentEntry: g})
		}
	}
	for _, old := range []*format.LogEntry{m.hint, m.older} {
		if old == nil || old.Active == nil {
			continue
		}
		g := old.Segments[len(old.Segments)-1]
		if g.HasFile = slices.Contains(names, g.FileName("log")); g.Next == old.End && (g.HasFile || old.Written == 0) {
			found = append(found, &foundSegment{SegmentEntry: g, written: old.Written, tail: old.Tail})
		}
	}
	for _, f := range found {
		next, end := f.Base, int64(0)
		err := x.walkFound(m.shard, e, f, func(b inspectedBatch) {
			next, end, f.lastEpoch = b.h.NextOffset(), b.end, b.h.LeaderEpoch
		})
		if err != nil {
			return nil, err
		}
		if !f.Sealed {
			continue
		}
		f.Next = next
		if _, sealed := slices.BinarySearch(names, f.FileName("index")); !sealed {
			continue // a reset may have abandoned it in the middle of a batch
		}
		rest, err := x.readSpan(walSpan{filepath.Join(dir, f.FileName("log")), end, uint32(min(f.Size-end, format.BlockSize))})
		if err != nil {
			return nil, err
		}
		f.broken = len(rest) == format.BlockSize || slices.ContainsFunc(rest, func(b byte) bool { return b != 0 })
	}
	return found, nil
}

// walkFound visits the intact batches of a segment below its Next.
func (x *inspector) walkFound(shard int, e *format.LogEntry, f *foundSegment, visit func(inspectedBatch)) error {
	log := format.LogEntry{LogID: e.LogID, Topic: e.Topic, Partition: e.Partition, Written: f.written, Tail: f.tail}
	g := f.SegmentEntry
	g.Kept.First = 1 // any segment may have stubs
	s, err := x.openSegmentFile(shard, &log, &g)
	if err != nil {
		return err
	}
	defer s.close()
	x.progress.begin("reading "+x.relative(s.path), 0)
	scan := s.scanner()
	for {
		err := s.walkOn(scan, func(b inspectedBatch) error {
			visit(b)
			return nil
		})
		if _, damaged := errors.AsType[*format.CorruptionError](err); !damaged {
			return err
		}
		if err := scan.Skip(scan.Size); err != nil {
			return err
		}
	}
}

// chooseSegments leaves out the files that compaction, a truncation or a crash has left, and ends each segment where the next begins.
func chooseSegments(found []*foundSegment) (chosen []*foundSegment) {
	lastBase := int64(0)
	for _, f := range found {
		lastBase = max(lastBase, f.Base)
	}
	found = slices.DeleteFunc(found, func(f *foundSegment) bool { return !f.Sealed && f.Base < lastBase })
	slices.SortStableFunc(found, func(a, b *foundSegment) int {
		return cmp.Or(cmp.Compare(a.Base, b.Base), cmp.Compare(b.lastEpoch, a.lastEpoch), cmp.Compare(b.Next, a.Next), cmp.Compare(b.Generation, a.Generation))
	})
	for _, f := range found {
		if n := len(chosen); n > 0 {
			last := chosen[n-1]
			if f.Base == last.Base || f.Generation < last.Generation && (f.Next <= last.Next || f.lastEpoch < last.lastEpoch) {
				continue
			}
			last.Next = min(last.Next, f.Base)
		}
		chosen = append(chosen, f)
	}
	return chosen
}
