package engine

import (
	"context"
	"fmt"
	"slices"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/checkpoint"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/segments"
	"millrace/engine/internal/window"
	"millrace/internal/disabledrules"
)

// A round makes WAL files free: it moves what they hold to segments, flushes those and names them in the checkpoint.
// docs/internals/storage-format.md says what a crash between two steps leaves.
//
// Invariant: a WAL file is used again only when a durable checkpoint covers all its records.

// roundLogsMax bounds how many logs share one frame. Fewer do when their entries are large (format.FrameBytesTarget),
// because an opening reads each frame into memory.
const roundLogsMax = 256

// round covers every log whose oldest uncovered record is at or below limit, and those whose
// stable state changed without a record. It reports whether it covered any.
func (cp *checkpointer) round(limit uint64) (bool, error) {
	return cp.roundWithin(context.Background(), limit)
}

// roundWithin is a round that ends early with ctx. What is covered by then stays covered.
func (cp *checkpointer) roundWithin(ctx context.Context, limit uint64) (bool, error) {
	s := cp.s
	// Invariant: every log that has an uncovered record up to here is marked dirty by now.
	durable := s.durableLSN.Load()
	if limit != ^uint64(0) && limit > durable {
		return false, errNotReady
	}
	cp.framing.Lock()
	defer cp.framing.Unlock()
	if err := cp.write(cp.file.Prepare); err != nil {
		return false, err
	}
	due := slices.DeleteFunc(cp.dirty.toCover(min(limit, durable)), cp.discardForgotten)
	defer cp.dirty.pruneDue()
	if cp.deletes && s.e.room.Load() == roomForNone {
		var err error
		if due, err = cp.coverDeletions(due); err != nil {
			return false, err
		}
	}
	for len(due) > 0 && ctx.Err() == nil {
		n, err := cp.cover(due[:min(len(due), roundLogsMax)])
		if err != nil {
			return false, err
		}
		due = due[n:]
	}
	if err := cp.advanceReplay(durable); err != nil {
		return false, err
	}
	cp.deleteHealed()
	cp.rounds.Add(1)
	return true, cp.unlink()
}

// spareLogsMax is how many entries with tail blocks the room of the spare file takes.
const spareLogsMax = 8

// coverDeletions covers the logs whose entries free files, a few at a time, and deletes these files. It returns the other logs, whose
// entries may need that room.
func (cp *checkpointer) coverDeletions(due []*Log) (others []*Log, err error) {
	var freeing []*Log
	for _, l := range due {
		l.stable.Lock()
		frees := l.stable.HasObsolete()
		if l.stable.Unlock(); frees {
			freeing = append(freeing, l)
		} else {
			others = append(others, l)
		}
	}
	for n := 0; len(freeing) > 0 && err == nil; freeing = freeing[n:] {
		if n, err = cp.cover(freeing[:min(len(freeing), spareLogsMax)]); err == nil {
			err = cp.unlink()
		}
	}
	return others, err
}

// write calls f, which writes to the checkpoint file. The batches of other logs take all room that becomes free, so a round that deletes
// repeats f with that of the spare file.
func (cp *checkpointer) write(f func() error) error {
	if !cp.deletes {
		return f()
	}
	tried := false
	return lendSpare(&cp.s.e.o, spareForDeletion, func() error {
		if tried { // a frame whose flush has failed ends the file
			if err := cp.file.Prepare(); err != nil {
				return err
			}
		}
		tried = true
		return f()
	})
}

// discardForgotten reports whether the engine has forgotten a log, because a checkpoint has its Drop or its creation has failed. Such a log
// must get no further entry, and must not hold back the WAL.
func (cp *checkpointer) discardForgotten(l *Log) bool {
	if cp.s.e.logByID(l.id) == l {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stable.CheckpointDue.Store(false)
	cp.dirty.set(l, 0)
	return true
}

// coverage is what one frame of a round needs.
type coverage struct {
	durable uint64 // its logs are moved up to this LSN
	frame   checkpoint.Frame
	flush   *segments.Flush
	dropped []*Log
}

// cover moves, flushes and checkpoints the first n logs: as many as one frame should hold.
func (cp *checkpointer) cover(logs []*Log) (n int, err error) {
	e := cp.s.e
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
	// The writes come first, for many logs at a time. collect meets a full disk again, and knows whether the round may go on.
	c.durable = cp.s.durableLSN.Load()
	err = cp.s.moves.spread(cp.mover, logs, func(m *mover, l *Log) error { return m.moveUpTo(l, c.durable) })
	if err != nil && !disk.NoSpace(err) {
		return 0, err
	}
	for n < len(logs) && c.frame.Size() < e.o.frameBytes {
		if err := cp.collect(logs[n], &c); err != nil {
			return n, err
		}
		n++
	}
	c.flush.Lane = writeLane(cp.s, e.device.gate, gate.Write)
	if err := c.flush.Sync(); err != nil {
		return n, err
	}
	if err := cp.write(func() error { return cp.file.Append(&c.frame) }); err != nil {
		return n, err
	}
	for _, l := range logs[:n] {
		l.snapshotDurable()
	}
	cp.doomed = append(cp.doomed, c.flush.Done()...)
	e.forget(c.dropped)
	return n, nil
}

// collect moves what is left of a log and takes its snapshot.
func (cp *checkpointer) collect(l *Log, c *coverage) error {
	st := l.stable
	st.Lock()
	defer st.Unlock()
	if err := cp.mover.moveLocked(l, c.durable); err != nil && !(cp.deletes && disk.NoSpace(err)) {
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
	c.frame.Add(&e)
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
	if u := l.tail.Unmoved(); len(u) > 0 {
		l.nextDirty = u[0].Oldest()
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
	l.s.checkpointer.dirty.set(l, l.nextDirty)
	l.inSnap = false
}

// advanceReplay finds the oldest record that the checkpoint does not cover, writes its LSN to the checkpoint and frees
// the WAL files below it.
func (cp *checkpointer) advanceReplay(durable uint64) error {
	replay := cp.dirty.oldest(durable + 1)
	if disabledrules.RecycleEarly {
		if err := cp.recycle(durable + 1); err != nil {
			return err
		}
	}
	if replay > cp.file.ReplayLSN() {
		if err := cp.write(func() error { return cp.file.Advance(replay) }); err != nil {
			return err
		}
	}
	return cp.recycle(cp.file.ReplayLSN())
}

// recycle frees the WAL files whose records are all below replay, and retires the kept ones.
func (cp *checkpointer) recycle(replay uint64) error {
	s := cp.s
	s.e.o.onWindow(window.Recycle)
	defer s.e.o.onWindow(window.Idle)
	s.mu.Lock()
	freed, obsolete, kept := s.wal.Recycle(replay)
	s.stats.recycled.Add(uint64(freed))
	s.mu.Unlock()
	s.walFolder.Delete(obsolete...)
	return s.kept.retire(kept)
}

// unlinkBatch bounds how many files one round deletes: unlinks of large files are slow.
const unlinkBatch = 64

// unlink deletes files that no durable checkpoint names.
func (cp *checkpointer) unlink() error {
	e := cp.s.e
	n := 0
	for ; n < min(len(cp.doomed), unlinkBatch); n++ {
		e.o.onWindow(window.Unlink)
		if !cp.doomed[n].Delete() {
			break
		}
	}
	e.o.onWindow(window.Idle)
	cp.doomed = append(cp.doomed[:0], cp.doomed[n:]...)
	if len(cp.doomed) > 0 {
		cp.urgent.Store(true)
	}
	return nil
}
