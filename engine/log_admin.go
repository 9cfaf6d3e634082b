package engine

import (
	"errors"
	"fmt"

	"millrace/engine/batch"
	"millrace/engine/format"
	"millrace/engine/internal/ring"
)

// The calls here change a log other than by appending. They block until their WAL record is durable: never on a loop thread.

// Truncate removes everything from end on, as a follower does after the epoch handshake; epoch is the leader's. It returns when the
// record is durable and the stable state has it. It also removes epochs that begin at end or above and have no batch, because the
// leader does not know an epoch in which nothing was written. If there is nothing to remove, it changes nothing.
// The caller must not append meanwhile.
func (l *Log) Truncate(end int64, epoch int32) error {
	return l.change(logOp{kind: format.RecordTruncate, base: end, epoch: epoch, reopens: l.commitsCutAt(end)}, func() (bool, error) {
		if end < l.LocalStart() {
			return false, fmt.Errorf("%w: truncate to %d below log start %d", ErrOffsetOutOfRange, end, l.LocalStart())
		}
		newest, ok := l.epochs.Latest()
		return end < l.end || end == l.end && ok && newest.StartOffset >= end, nil
	})
}

// Reset empties the log and makes start its start and end, as a follower does when its leader no longer has the records
// that it needs.
func (l *Log) Reset(start int64) error {
	err := l.change(logOp{kind: format.RecordReset, base: start, epoch: l.leaderEpoch.Load()}, func() (bool, error) {
		if start < 0 {
			return false, fmt.Errorf("%w: reset to %d", ErrOffsetOutOfRange, start)
		}
		return true, nil
	})
	if err == nil {
		l.startFlushed(start)
	}
	return err
}

// SetLogStart makes offset the first one that may be read. It never goes back. Segments wholly below it are deleted after the next
// checkpoint. The records are purged (purge.go), at the pace of retention if unchanged retention would have deleted them too.
func (l *Log) SetLogStart(offset int64) error { return l.setLogStart(offset, false) }

// DeleteRecords is SetLogStart for the request of a client, whose records are purged in any case.
func (l *Log) DeleteRecords(offset int64) error { return l.setLogStart(offset, true) }

func (l *Log) setLogStart(offset int64, purges bool) error {
	moves := false
	op := logOp{kind: format.RecordStartOffset, base: offset, epoch: l.leaderEpoch.Load()}
	if from := l.logStart.Load(); offset > from {
		purges = purges || l.mayBeLowered(offset) || l.tiered()
		op.trims = l.trims(offset)
		g := l.stable.Locate(offset) // trims has judged a start at which a segment begins
		op.purges = purges || op.trims || (g.Segment == nil || g.Base < offset) && l.deletesEarly(from, offset)
	}
	err := l.change(op, func() (bool, error) {
		if offset > l.end {
			return false, fmt.Errorf("%w: log start %d above the end %d", ErrOffsetOutOfRange, offset, l.end)
		}
		moves = offset > l.logStart.Load()
		return moves, nil
	})
	if err != nil || !moves {
		return err
	}
	if l.startFlushed(offset); !op.purges {
		l.s.eraser.purge.noteRemoval()
	}
	if o := l.observer.Load(); o != nil {
		(*o).Deleted(l)
	}
	return nil
}

// change adds one record, applies it to the head and waits until it is durable and in the stable state. admit runs
// under mu and reports whether there is anything to do.
func (l *Log) change(op logOp, admit func() (bool, error)) error {
	if op.purges || op.kind == format.RecordReset || op.kind == format.RecordSeed {
		return l.e.purging([]*Log{l}, op.purges, func() error { return l.awaitChange(op, admit) })
	}
	return l.awaitChange(op, admit)
}

func (l *Log) awaitChange(op logOp, admit func() (bool, error)) error {
	durable, stable := newWaiter(), newWaiter()
	op.done = stable
	for {
		done, err := l.tryChange(op, durable, admit)
		if errors.Is(err, ErrBusy) {
			if err := l.e.waitRoom(l.OnRoom); err != nil {
				return err
			}
			continue
		}
		if err != nil || done {
			return err
		}
		break
	}
	if err := l.e.await(durable); err != nil {
		return err
	}
	l.s.moves.want(l)
	return l.e.awaitUnless(stable, l.e.impatient)
}

func (l *Log) tryChange(op logOp, durable *waiter, admit func() (bool, error)) (done bool, err error) {
	// The mover must not be in the middle of batches that this removes.
	l.stable.Lock()
	defer l.stable.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.dropped:
		return false, ErrDropped
	case l.quarantine != "" && op.kind != format.RecordDrop:
		return false, ErrQuarantined // recovery would not replay it
	}
	if err := l.e.refusal(); err != nil {
		return false, err
	}
	if todo, err := admit(); err != nil || !todo {
		return true, err
	}
	if op.kind == format.RecordDrop {
		l.dropped = true
	}
	op, err = l.record(op, durable)
	if err != nil {
		l.dropped = false
		return false, err
	}
	l.applyOpToHead(&op)
	return false, nil
}

// applyOpToHead changes the head for the newest entry of ops. mu must be held, and except in recovery writeMu.
func (l *Log) applyOpToHead(op *logOp) {
	l.oldestRemoved = 0
	l.changeHead(op)
	l.fitProducers()
	l.noteTransactions()
	l.ops[len(l.ops)-1].from = l.oldestRemoved
}

func (l *Log) changeHead(op *logOp) {
	switch op.kind {
	case format.RecordTruncate:
		l.truncateHead(op)
	case format.RecordReset:
		l.clearTail()
		l.producers = nil
		l.epochs.Clear()
		l.aborted.TruncateTo(0)
		l.end = op.base
		l.lowerHighWater(op.base)
		l.logStart.Store(op.base)
		l.setLocalHead(0, 0)
		l.cutEnds(op.base, op.seq)
		l.raiseEpoch(op.epoch)
	case format.RecordSeed:
		l.seedHead(op)
	case format.RecordLocalStart:
		l.setLocalHead(op.base, op.tier.Run)
	case format.RecordStartOffset:
		if op.base > l.logStart.Load() {
			l.logStart.Store(op.base)
			l.epochs.TruncateFromStart(op.base)
			l.aborted.DropBefore(op.base)
		}
	case format.RecordEpochStart:
		l.raiseEpoch(op.epoch)
		l.epochs.Assign(op.epoch, op.base)
	case format.RecordDrop:
		l.dropped = true
		l.dropLSN = op.lsn
		l.clearTail()
		l.producers = nil
	default: // the others leave the head as it is
	}
}

// lowerHighWater lowers the high watermark to end. Records that replace the removed ones are not replicated yet.
func (l *Log) lowerHighWater(end int64) {
	if l.highWater.Load() > end {
		l.highWater.Store(end)
	}
}

func (l *Log) raiseEpoch(epoch int32) {
	if epoch > l.leaderEpoch.Load() {
		l.leaderEpoch.Store(epoch)
	}
}

// truncateHead removes the batches that reach beyond the new end.
func (l *Log) truncateHead(op *logOp) {
	live := l.tail.Live()
	keep := len(live)
	for keep > 0 {
		e := &live[keep-1]
		h, err := batch.ParseHeader(e.Bytes())
		if err != nil {
			panic(fmt.Sprintf("BUG: no batch in the ring at %d of %s: %v", e.Base, l, err))
		}
		if h.NextOffset() <= op.base {
			break
		}
		keep--
	}
	l.tail.CutFrom(keep, l.dropUnmoved)
	l.end = op.base
	l.lowerHighWater(op.base)
	format.CutBatches(op.base, l.producers, &l.epochs, &l.aborted, op.reopens...)
	l.raiseEpoch(op.epoch)
	l.cutEnds(op.base, op.seq)
}

// clearTail removes every batch from the tail index.
func (l *Log) clearTail() { l.tail.CutFrom(0, l.dropUnmoved) }

func (l *Log) dropUnmoved(e *ring.Entry) {
	if l.oldestRemoved == 0 {
		l.oldestRemoved = e.Oldest() // the first is the oldest
	}
	l.unmoved -= int64(e.Size())
	e.Slab().Unhold()
}

// DropLogs deletes logs and returns when their Drop records are durable; files go
// after the next checkpoint, and a purge erases the rest. It blocks.
func (e *Engine) DropLogs(logs []*Log) error {
	return e.purging(logs, false, func() error { return e.dropLogs(logs) })
}

func (e *Engine) dropLogs(logs []*Log) error {
	waits := make([]*waiter, 0, len(logs))
	for _, l := range logs {
		durable := newWaiter()
		for {
			done, err := l.tryChange(logOp{kind: format.RecordDrop}, durable, func() (bool, error) { return true, nil })
			if errors.Is(err, ErrBusy) {
				if err := e.waitRoom(l.OnRoom); err != nil {
					return err
				}
				continue
			}
			if err != nil {
				return fmt.Errorf("drop %s: %w", l, err)
			}
			if !done {
				waits = append(waits, durable)
			}
			break
		}
		e.unlist(l)
	}
	for _, w := range waits {
		if err := e.await(w); err != nil {
			return err
		}
	}
	for _, l := range logs {
		l.s.moves.want(l)
	}
	return nil
}

// unlist hides a dropped log from lookups; byID keeps it until a checkpoint has its Drop.
func (e *Engine) unlist(l *Log) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if k := (logKey{l.topicID, l.partition}); e.logs[k] == l {
		delete(e.logs, k)
	}
}
