package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"millrace/engine/disabledrules"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
	"millrace/engine/segments"
	"millrace/engine/window"
)

// A round makes WAL files free: it moves what they hold to segments, flushes those and names them in the checkpoint.
// docs/internals/storage-format.md says what a crash between two steps leaves.
//
// Invariant: a WAL file is used again only when a durable checkpoint covers all its records.

// roundLogsMax bounds how many logs share one frame. Fewer do when their entries are large (format.FrameBytesTarget),
// because no opening reads a frame of more than frameBytesMax.
const roundLogsMax = 256

// round covers every log whose oldest uncovered record is at or below limit, and those whose
// stable state changed without a record. It reports whether it covered any.
func (w *segmentWriter) round(limit uint64) (bool, error) {
	return w.roundWithin(context.Background(), limit)
}

// roundWithin is a round that ends early with ctx. What is covered by then stays covered.
func (w *segmentWriter) roundWithin(ctx context.Context, limit uint64) (bool, error) {
	s := w.s
	// Invariant: every log that has an uncovered record up to here is marked dirty by now.
	durable := s.durableLSN.Load()
	if limit != ^uint64(0) && limit > durable {
		return false, errNotReady
	}
	w.framing.Lock()
	defer w.framing.Unlock()
	if err := w.checkpoint.prepare(); err != nil {
		return false, err
	}
	due := slices.DeleteFunc(w.dirty.toCover(min(limit, durable)), w.discardForgotten)
	defer w.dirty.pruneDue()
	for len(due) > 0 && ctx.Err() == nil {
		n, err := w.cover(due[:min(len(due), roundLogsMax)])
		if err != nil {
			return false, err
		}
		due = due[n:]
	}
	if err := w.advanceReplay(durable); err != nil {
		return false, err
	}
	w.deleteHealed()
	w.rounds.Add(1)
	return true, w.unlink()
}

// discardForgotten reports whether the engine has forgotten a log, because a checkpoint has its Drop or its creation has failed. Such a log
// must get no further entry, and must not hold back the WAL.
func (w *segmentWriter) discardForgotten(l *Log) bool {
	if w.s.e.logByID(l.id) == l {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stable.CheckpointDue.Store(false)
	w.dirty.set(l, 0)
	return true
}

// walUseInterval is the least time between two frames of recordWALUse.
const walUseInterval = time.Second

// recordWALUse writes an empty frame once the current WAL file has durable records that no entry covers. Without it an opening could
// not tell that the newest file is missing. A kept file needs no frame, because it has two names.
func (w *segmentWriter) recordWALUse() error {
	s, c := w.s, w.checkpoint
	if !w.framing.TryLock() {
		return nil
	}
	defer w.framing.Unlock()
	from := uint64(0)
	s.mu.Lock()
	if f := s.wal.cur; f != nil && f.kept == nil {
		from = max(f.firstLSN, c.replayLSN)
	}
	s.mu.Unlock()
	if c.floor >= from || min(s.dataLSN.Load(), s.durableLSN.Load()) < from || s.e.DiskFull() || disabledrules.WALUseUnrecorded {
		return nil
	}
	now := s.e.now()
	if now.Sub(w.recordedAt).Abs() < walUseInterval {
		return nil
	}
	w.recordedAt = now
	if err := c.prepare(); err != nil {
		return err
	}
	return c.append(nil, nil, nil, c.replayLSN)
}

// coverage is what one frame of a round needs.
type coverage struct {
	entries  []byte
	features uint64 // that the entries need
	places   []entryPlace
	ids      []uint64
	flush    *segments.Flush
	dropped  []*Log
}

// cover moves, flushes and checkpoints the first n logs: as many as one frame should hold.
func (w *segmentWriter) cover(logs []*Log) (n int, err error) {
	e := w.s.e
	c := coverage{flush: e.store.NewFlush()}
	defer func() {
		if err != nil {
			// After a full disk all steps are repeated; after any other error there are none.
			c.flush.Undo()
			for _, l := range logs {
				l.stable.SetCheckpointDue() // the entry may have a change that no record has
			}
		}
	}()
	for n < len(logs) && len(c.entries) < e.o.frameBytes {
		if err := w.collect(logs[n], &c); err != nil {
			return n, err
		}
		n++
	}
	c.flush.Lane = writeLane(w.s, e.device.gate, gate.Write)
	if err := c.flush.Sync(); err != nil {
		return n, err
	}
	if err := w.checkpoint.allow(c.features); err != nil {
		return n, err
	}
	if err := w.checkpoint.append(c.entries, c.places, c.ids, w.checkpoint.replayLSN); err != nil {
		return n, err
	}
	for _, l := range logs[:n] {
		l.snapshotDurable()
	}
	w.doomed = append(w.doomed, c.flush.Done()...)
	e.forget(c.dropped)
	return n, nil
}

// collect moves what is durable of a log and takes its snapshot.
func (w *segmentWriter) collect(l *Log, c *coverage) error {
	st := l.stable
	st.Lock()
	defer st.Unlock()
	if err := w.roundMover.moveLocked(l); err != nil && !(w.deletes && disk.NoSpace(err)) {
		return err
	}
	l.settleStable()
	e := format.LogEntry{LogID: l.id, TopicID: l.topicID, Partition: l.partition, Topic: l.topic}
	if err := c.flush.Add(st, &e); err != nil {
		return err
	}
	e.DropLSN, e.HW = l.snapshotBegins(), l.highWater.Load()
	if l.e.o.manual {
		if err := e.Check(); err != nil && !disabledrules.Any {
			panic(fmt.Sprintf("BUG: snapshot of %s: %v: %+v", l, err, e))
		}
	}
	at := len(c.entries)
	c.entries, c.features = e.AppendTo(c.entries), c.features|e.Features()
	c.places = append(c.places, entryPlace{pos: int64(at), length: uint32(len(c.entries) - at), dropped: st.Dropped, dropLSN: e.DropLSN})
	c.ids = append(c.ids, l.id)
	if st.Dropped {
		c.dropped = append(c.dropped, l)
	}
	return nil
}

// snapshotBegins notes what the entry that is about to be encoded does not cover. It returns the LSN of the log's Drop
// record, 0 if there is none. The write lock of its segments must be held.
func (l *Log) snapshotBegins() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inSnap = true
	l.nextDirty = 0
	if u := l.tail.unmoved(); len(u) > 0 {
		l.nextDirty = u[0].oldest()
	}
	for i := range l.ops {
		for _, lsn := range []uint64{l.ops[i].lsn, l.ops[i].from} {
			if lsn != 0 && (l.nextDirty == 0 || lsn < l.nextDirty) {
				l.nextDirty = lsn
			}
		}
	}
	l.stable.CheckpointDue.Store(false)
	return l.dropLSN
}

// snapshotDurable notes that the checkpoint holds the entry.
func (l *Log) snapshotDurable() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.s.writer.dirty.set(l, l.nextDirty)
	l.inSnap = false
}

// advanceReplay finds the oldest record that the checkpoint does not cover, writes its LSN to the checkpoint and frees
// the WAL files below it.
func (w *segmentWriter) advanceReplay(durable uint64) error {
	replay := w.dirty.oldest(durable + 1)
	if disabledrules.RecycleEarly {
		if err := w.recycle(durable + 1); err != nil {
			return err
		}
	}
	if replay > w.checkpoint.replayLSN {
		if err := w.checkpoint.append(nil, nil, nil, replay); err != nil {
			return err
		}
	}
	return w.recycle(w.checkpoint.replayLSN)
}

// recycle frees the WAL files whose records are all below replay, and retires the kept ones.
func (w *segmentWriter) recycle(replay uint64) error {
	s := w.s
	s.e.o.onWindow(window.Recycle)
	defer s.e.o.onWindow(window.Idle)
	var small, kept []*walFile
	s.mu.Lock()
	for len(s.wal.full) > 0 && s.wal.full[0].lastLSN < replay {
		f := s.wal.full[0]
		s.wal.full = s.wal.full[1:]
		if disabledrules.RecycleKept {
			f.kept = nil
		}
		if f.kept != nil {
			kept = append(kept, f)
		}
		switch {
		case f.damaged:
			s.wal.damaged = append(s.wal.damaged, f) // log repair needs it
		case f.kept != nil:
		case s.isSmall(f), f.held:
			small = append(small, f)
		default:
			s.wal.free = append(s.wal.free, f)
			s.stats.recycled.Add(1)
		}
	}
	s.mu.Unlock()
	s.deleteFiles(small)
	return s.kept.retire(kept)
}

// unlinkBatch bounds how many files one round deletes: unlinks of large files are slow.
const unlinkBatch = 64

// unlink deletes files that no durable checkpoint names.
func (w *segmentWriter) unlink() error {
	e := w.s.e
	n := 0
	for ; n < min(len(w.doomed), unlinkBatch); n++ {
		e.o.onWindow(window.Unlink)
		if !w.doomed[n].Delete() {
			break
		}
	}
	e.o.onWindow(window.Idle)
	w.doomed = append(w.doomed[:0], w.doomed[n:]...)
	if len(w.doomed) > 0 {
		w.urgent.Store(true)
	}
	return nil
}
