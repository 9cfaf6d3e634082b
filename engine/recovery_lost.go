package engine

import (
	"fmt"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
)

// With Options.Heals, replay goes on behind a damaged batch if its effect on producers and transactions is known. The log keeps its
// end and its later records, and the batch becomes a damaged range that Log.Heal fills. Invariant: its bytes reach neither the ring
// nor a segment.

// applyDamaged handles a record other than a part whose payload is damaged.
func (r *recovery) applyDamaged(l *Log, c *format.Commit, row *format.Row) error {
	reason := fmt.Sprintf("record %d in commit %d is damaged", row.Seq, c.Head.LSN)
	if row.Kind != format.RecordAppend || !r.s.e.o.Heals {
		r.quarantine(l, reason)
		return nil
	}
	remains := c.Remains(row, true)
	if remains.Whole != nil {
		return r.applyAppend(l, c, row, remains.Whole)
	}
	return r.applyLost(l, c, row, lostBatch{remains, int(row.Length), c.Head.LSN}, reason)
}

// lostBatch is a batch whose records replay cannot use.
type lostBatch struct {
	format.Remains
	size  int
	first uint64 // LSN of its first commit
}

// applyLost appends the batch that row names as a damaged range. If that is not safe, or the disk is full, it quarantines the log for
// the given reason.
func (r *recovery) applyLost(l *Log, c *format.Commit, row *format.Row, lost lostBatch, reason string) error {
	l.mu.Lock()
	h, known := lost.Header(row, lost.size, l.producers)
	l.mu.Unlock()
	if !known || h.BaseOffset < l.end {
		r.quarantine(l, reason)
		return nil
	}
	if err := r.storeLost(l, &h, row.Seq, c.Head.LSN); disk.NoSpace(err) {
		r.quarantine(l, reason)
		return nil
	} else if err != nil {
		return fmt.Errorf("engine: recovery: %w", err)
	}
	l.forgetBefore(l.end) // the tail in memory must not have gaps
	l.mu.Lock()
	l.seq, l.end = row.Seq, h.NextOffset()
	l.restoreHighWater(row.HW)
	l.touched(lost.first)
	l.applyToHead(nil, &h)
	l.mu.Unlock()
	r.s.checkpointer.urgent.Store(true) // until a checkpoint covers the batch, an opening without Options.Heals quarantines the log
	r.damage(r.reading, c.Head.FilePos, fmt.Sprintf("the offsets %d to %d of %s are damaged, and need another copy", h.BaseOffset, h.LastOffset(), l))
	return nil
}

// storeLost moves all that the log has to its segments, and puts the lost batch behind that. The commit lsn had been flushed.
func (r *recovery) storeLost(l *Log, h *batch.Header, seq, lsn uint64) error {
	m := r.s.moves.mover
	l.stable.Lock()
	defer l.stable.Unlock()
	if err := m.moveLocked(l, lsn); err != nil {
		return err
	}
	return m.out.AppendLost(l.stable, h, seq)
}
