package engine

import (
	"fmt"

	"millrace/engine/batch"
	"millrace/engine/format"
)

// The calls here copy a log to another data directory of the same node (package engine/dirs). All but Cuts and HoldForCopy
// block.

// Cuts returns a number that changes with every Truncate that removes something, and with every reset.
func (l *Log) Cuts() uint64 {
	l.endMu.Lock()
	defer l.endMu.Unlock()
	return l.cutSeq
}

// HoldForCopy keeps compaction from removing any tombstone or transaction marker while on is true. The hold is not stored.
func (l *Log) HoldForCopy(on bool) { l.clean.HoldAll(on) }

// ReadCopy returns about maxBytes of verified batches from an offset on, none of which reaches beyond upTo.
func (l *Log) ReadCopy(offset, upTo int64, maxBytes int) ([]byte, error) {
	spans, info, err := l.Read(ReadRequest{Offset: offset, UpTo: upTo, MaxBytes: maxBytes, MinOne: true, MayBlock: true, Checked: true, Background: true}, nil)
	b := make([]byte, 0, info.Bytes)
	for i := range spans {
		if err == nil {
			b, err = spans[i].AppendTo(b)
		}
		spans[i].Owner.Release()
	}
	if err != nil {
		return nil, l.stable.Report(offset, info.NextOffset, err)
	}
	for rest := b; len(rest) > 0; {
		var h batch.Header
		n, err := batch.PeekSize(rest)
		if err == nil && n > len(rest) {
			err = batch.ErrShort
		}
		if err == nil {
			h, err = batch.Validate(rest[:n])
		}
		if err != nil {
			return nil, l.Corrupt(offset, err)
		}
		offset, rest = h.NextOffset(), rest[n:]
	}
	return b, nil
}

// AppendCopy appends batches that ReadCopy of another log returned. After ErrBusy or ErrDiskFull the log has some of them.
// It does not wait for room, which on a full disk may come only when the caller goes on and drops logs.
func (l *Log) AppendCopy(b []byte) error {
	for len(b) > 0 {
		h, err := batch.ParseHeader(b)
		if err != nil {
			return err
		}
		n := h.Size()
		l.mu.Lock()
		l.arrived.copies(h.NextOffset(), l.e.now())
		l.mu.Unlock()
		release, err := l.Stage(b[:n])
		if err != nil {
			return err
		}
		err = l.AppendAt(l.AppendedEnd(), b[:n], -1)
		release()
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// Flush returns when everything that was appended is durable, with a log start of at least start.
func (l *Log) Flush(start int64) error {
	start = max(start, l.logStart.Load())
	err := l.change(logOp{kind: format.RecordStartOffset, base: start, epoch: l.leaderEpoch.Load()}, func() (bool, error) {
		if start > l.end {
			return false, fmt.Errorf("%w: log start %d above the end %d", ErrOffsetOutOfRange, start, l.end)
		}
		return true, nil
	})
	if err == nil {
		l.startFlushed(start)
	}
	return err
}

// ResetLike empties the log for a copy of src, which begins at src.FirstOffset or, without records, at its local start.
// If src starts in the store, the log gets its log start, epochs and producers.
func (l *Log) ResetLike(src *Log, first int64) error {
	start, run := src.LogStartOffset(), src.LocalRun()
	if run == 0 {
		return l.Reset(first)
	}
	return l.ResetToSeed(src.SeedAt(first), start, run)
}

// FlushLike completes a copy that has all records of src: it is durable, with the log start, local start and doubt of src.
func (l *Log) FlushLike(src *Log) error {
	if src.InDoubt() {
		if err := l.inheritDoubt(); err != nil {
			return err
		}
	}
	src.mu.Lock()
	start, local, run := src.LogStartOffset(), src.LocalStart(), src.LocalRun()
	src.mu.Unlock()
	if b := src.tier.bound.Load(); b != nil {
		l.SetTier(b.run, b.uploaded)
	}
	if err := l.Flush(start); err != nil || run == 0 {
		return err
	}
	return l.moveLocalStart(local, run, func() error { return nil })
}
