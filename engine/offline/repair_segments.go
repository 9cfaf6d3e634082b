package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/producer"
)

// mendShard removes damaged batches from the segments of a shard's logs. It replaces the checkpoint if that names such
// segments or cannot be read to its end.
func (r *repair) mendShard(c *checker, shard int) error {
	cp, err := r.x.readCheckpoint(shard)
	if err != nil {
		return err
	}
	if cp == nil {
		cp = r.x.emptyCheckpoint(shard, 0) // without one the engine refuses a WAL that does not go back to the first commit
	}
	edits := make(map[uint64]*format.LogEntry)
	var lost []uint64
	var old []string // files that the new checkpoint does not name
	for id, ie := range cp.newest() {
		st := c.logs[id]
		if st == nil || len(st.damaged) == 0 || r.left[id] {
			continue
		}
		files, err := r.mendLog(st, ie.log)
		if err != nil {
			return err
		}
		old = append(old, files...)
		edits[id] = ie.log
		if len(st.Lost) > 0 {
			lost = append(lost, id)
		}
	}
	if len(edits) == 0 && c.bad.checkpoints[shard] == nil {
		return nil
	}
	if err := format.NoteRepaired(r.x.fs, r.x.dir, lost...); err != nil {
		return err
	}
	if err := r.replaceCheckpoint(shard, cp, c.bad.checkpoints[shard] != nil, edits); err != nil {
		return err
	}
	for _, path := range old {
		aside := r.setAside
		if c.inPlace.needed[path] {
			aside = r.copyAside // the opening reads batches there, and deletes the file after that
		}
		if err := aside(path); err != nil {
			return err
		}
	}
	if c.bad.checkpoints[shard] != nil {
		r.did("wrote a new checkpoint of shard %d from what can be read", shard)
		return r.setAside(cp.path)
	}
	return r.remove(cp.path)
}

// mendLog replaces the damaged segments of a log and updates its entry. It returns the files that are no longer needed.
func (r *repair) mendLog(st *checkedState, e *format.LogEntry) (old []string, err error) {
	end := int64(math.MaxInt64)
	if r.endsAtDamage(st) {
		end = st.Lost[0].From
	}
	if err := r.learnSalvage(st, e); err != nil {
		return nil, fmt.Errorf("engine: repair %s: %w", st.Name(), err)
	}
	markers, err := r.lostMarkers(st, e)
	if err != nil {
		return nil, fmt.Errorf("engine: repair %s: %w", st.Name(), err)
	}
	segments, damaged := e.Segments, st.damaged
	e.Segments = nil
	for i := range segments {
		g := &segments[i]
		isDamaged := len(damaged) > 0 && damaged[0].segment == i
		if g.Next <= end && !isDamaged {
			e.Segments = append(e.Segments, *g)
			continue
		}
		if g.Base < end {
			m, err := r.mendSegment(st, e, g, damaged[0].whole, min(g.Next, end), markers)
			if err != nil {
				return nil, err
			}
			e.Segments = append(e.Segments, m)
		}
		if isDamaged {
			damaged = damaged[1:]
		}
		for _, ext := range []string{"log", "index"} {
			old = append(old, r.x.path(format.LogsName, st.dir, g.FileName(ext)))
		}
	}
	if n := len(e.Segments); n == 0 || e.Segments[n-1].Sealed {
		e.Written, e.Tail, e.Active, e.Indexed = 0, nil, nil, 0
	}
	if end <= e.End {
		endAt(e, st.Start, end)
		e.SetLocal(st.LocalStart, st.run)
		e.Quarantine = fmt.Sprintf("being repaired: it ends at offset %d", end) // recovery applies no later record to it
		r.did("ended %s at offset %d: its other replicas have what follows", st.Name(), end)
	}
	if err := e.Check(); err != nil {
		return nil, fmt.Errorf("engine: repair %s: %w", st.Name(), err)
	}
	return old, nil
}

// endAt cuts the log of an entry to [start, end).
func endAt(e *format.LogEntry, start, end int64) {
	e.Start = min(max(e.Start, start), end)
	e.End = end
	e.HW = min(e.HW, end)
	var p *producer.State
	if e.Producers != nil {
		var err error
		if p, err = producer.Decode(e.Producers); err != nil {
			panic("BUG: producers were decoded before: " + err.Error())
		}
	}
	format.CutBatches(end, p, &e.Epochs, &e.Aborted)
	e.Epochs.TruncateFromStart(e.Start)
	if p != nil {
		e.Producers = p.AppendTo(nil)
	}
}

// mendSegment writes a new file for the segment g, with its intact batches below end. Batches without records, as compaction leaves
// them too, replace the lost ones, so that offsets and epochs stay continuous for consumers and followers.
func (r *repair) mendSegment(st *checkedState, e *format.LogEntry, g *format.SegmentEntry, whole []wholeRun, end int64, markers []lostMarker) (format.SegmentEntry, error) {
	w := segmentCopy{g: *g, markers: markers, salvage: st.salvageIn(g.Base, g.Next)}
	w.g.Size, w.g.Next, w.g.MaxTime, w.g.MaxBase, w.g.Sealed, w.g.HasFile = 0, g.Base, -1, -1, true, true
	w.g.Kept = format.KeptRange{} // the copy has the batches themselves
	dir := r.x.path(format.LogsName, st.dir)
	err := disk.MkdirAllDurable(r.x.fs, dir, disk.DirPerm)
	if err == nil {
		w.g.Generation, err = r.nextGeneration(dir, g.Generation)
	}
	if err != nil {
		return w.g, fmt.Errorf("engine: %w", err)
	}
	path := filepath.Join(dir, w.g.FileName("log"))
	temp := path + disk.TempSuffix // the next repair may rebuild the entry, and must not prefer a torn copy to the original
	if w.f, err = r.x.fs.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, disk.FilePerm); err == nil {
		err = r.copyWhole(&w, st, e, g, whole, end)
		if cerr := w.f.Close(); err == nil {
			err = cerr
		}
	}
	if err == nil {
		err = r.x.fs.Rename(temp, path)
	}
	if err == nil {
		err = r.x.fs.SyncDir(dir)
	}
	if err != nil {
		_, _ = r.x.fs.Remove(temp), r.x.fs.Remove(path)
		return w.g, fmt.Errorf("engine: write %s of %s again, which needs %d bytes of free space: %w", g.FileName("log"), st.Name(), g.Kept.RecordBytes(g.Size), err)
	}
	r.did("wrote %s of %s again, without what is damaged", g.FileName("log"), st.Name())
	return w.g, nil
}

// nextGeneration returns a generation above that of every file in a log's folder.
func (r *repair) nextGeneration(dir string, newest uint64) (uint64, error) {
	names, err := r.x.fs.ReadDir(dir)
	for _, name := range names {
		if id, ok := format.ParseSegmentFile(name); ok {
			newest = max(newest, id.Generation)
		}
	}
	return newest + 1, err
}

func (r *repair) copyWhole(w *segmentCopy, st *checkedState, e *format.LogEntry, g *format.SegmentEntry, whole []wholeRun, end int64) error {
	if len(whole) > 0 {
		s, err := r.x.openSegmentFile(st.Shard, e, g)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		defer s.close()
		r.x.progress.begin(fmt.Sprintf("rewriting %s of %s", g.FileName("log"), st.Name()), g.Kept.RecordBytes(g.Size))
		add := func(b inspectedBatch) error {
			r.x.progress.add(int64(len(b.raw)))
			return w.add(b.raw, &b.h)
		}
		for _, run := range whole {
			if run.base >= end {
				break
			}
			if err := w.bridge(r.x, e, run.base); err != nil {
				return err
			}
			scan := s.scanner()
			scan.Pos, scan.Size = run.pos, run.end
			if err := s.walkOn(scan, add); err != nil {
				return err
			}
		}
	}
	if err := w.bridge(r.x, e, end); err != nil {
		return err
	}
	return w.finish()
}

// copyBytes is how much a segmentCopy writes at once.
const copyBytes = 1 << 20

// segmentCopy is a segment file that is being written.
type segmentCopy struct {
	g       format.SegmentEntry
	f       disk.File
	buf     []byte
	at      int64 // position of buf
	markers []lostMarker
	salvage []salvaged
}

func (w *segmentCopy) add(b []byte, h *batch.Header) error {
	if h.NumRecords > 0 && h.MaxTimestamp > w.g.MaxTime {
		w.g.MaxTime, w.g.MaxBase = h.MaxTimestamp, h.BaseOffset
	}
	w.g.Size += int64(len(b))
	w.g.Next = h.NextOffset()
	if w.buf = append(w.buf, b...); len(w.buf) < copyBytes {
		return nil
	}
	return w.flush()
}

func (w *segmentCopy) flush() error {
	_, err := w.f.WriteAt(w.buf, w.at)
	w.at += int64(len(w.buf))
	w.buf = w.buf[:0]
	return err
}

// finish pads the last block.
func (w *segmentCopy) finish() error {
	w.buf = append(w.buf, make([]byte, disk.AlignUp(w.g.Size)-w.g.Size)...)
	if err := w.flush(); err != nil {
		return err
	}
	return w.f.Fdatasync()
}

// fill extends the segment to offset end with batches without records, one for each epoch, because the log must have the beginning
// of every epoch. It writes the lost markers of transactions again. Without them consumers would take later records of the same
// producer for aborted, and replicas that copy the log would take other transactions for open.
func (w *segmentCopy) fill(e *format.LogEntry, end int64) error {
	for w.g.Next < end {
		at, next := w.g.Next, min(end, w.g.Next+math.MaxInt32)
		for _, n := range e.Epochs.Entries() {
			if n.StartOffset > at {
				next = min(next, n.StartOffset)
			}
		}
		epoch, ok := e.Epochs.EpochAt(max(at, e.Start))
		if !ok {
			epoch = 0 // below the log start, where epochs do not matter
		}
		var b []byte
		for _, m := range w.markers {
			if m.offset > at {
				next = min(next, m.offset)
			} else if m.offset == at {
				b = batch.BuildMarker(at, epoch, m.producerID, m.epoch, -1, m.kind, m.coordinatorEpoch)
			}
		}
		if b == nil {
			b = batch.BuildEmpty(at, next, epoch)
		}
		h, err := batch.ParseHeader(b)
		if err != nil {
			panic("BUG: repair built a bad batch: " + err.Error())
		}
		if err := w.add(b, &h); err != nil {
			return err
		}
	}
	return nil
}
