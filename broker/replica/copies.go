package replica

import (
	"errors"
	"math"

	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/dirs"
)

// CopyGuard protects the local copies of records that the store may have lost. Options.Store may implement it. Its methods must
// not block.
type CopyGuard interface {
	// HeldFrom returns the offset from which the log must keep its records, or math.MaxInt64. Partition.ApplyHold must follow a change.
	HeldFrom(at Stored) int64
	// MayDrop reports whether local retention may drop the records below upTo now. Otherwise the guard calls
	// Partition.DropSegmentsBelow once it has verified their objects.
	MayDrop(p *Partition, upTo int64) bool
	// CheckDiscard returns an error if a follower must not replace its log, which ends at end, by a seed. After ErrDownloading it
	// calls wake later.
	CheckDiscard(at Stored, end int64, wake func()) error
}

// guardCopies makes local retention ask the guard, and returns the offset from which the log must keep its records.
func (s *Set) guardCopies(p *Partition, at *Stored) (heldFrom int64) {
	guard, ok := s.store.(CopyGuard)
	if !ok {
		return math.MaxInt64
	}
	p.log.AskBeforeDrop(func(upTo int64) bool { return guard.MayDrop(p, upTo) })
	return guard.HeldFrom(*at)
}

// checkDiscard is CopyGuard.CheckDiscard for a log that has records.
func (p *Partition) checkDiscard(at *Stored, wake func()) error {
	guard, ok := p.set.store.(CopyGuard)
	if end := p.log.AppendedEnd(); ok && end > p.log.LocalStart() {
		return guard.CheckDiscard(*at, end, wake)
	}
	return nil
}

// ApplyHold passes CopyGuard.HeldFrom on to the log. It waits for an Apply in progress.
func (p *Partition) ApplyHold() {
	p.set.applying.Lock()
	defer p.set.applying.Unlock()
	if at := p.pointer.Load(); at != nil {
		p.set.setTier(p, at)
	}
}

// DropSegmentsBelow drops the local segments that end at or below an offset. It does nothing if the log may no longer drop them. It
// blocks on the device.
func (p *Partition) DropSegmentsBelow(offset int64) error {
	end := int64(0)
	for _, g := range p.log.Segments() {
		if g.Sealed && g.NextOffset <= offset {
			end = g.NextOffset
		}
	}
	err := p.set.dirs.DirOf(p.log).Do(func() error { return p.log.SetLocalStart(end) })
	if errors.Is(err, engine.ErrOffsetOutOfRange) || errors.Is(err, engine.ErrDropped) || errors.Is(err, ErrOffline) {
		return nil
	}
	return err
}

// ReadIntact is engine.Log.ReadIntact, and also returns the offset after the batches. It works in every role.
func (p *Partition) ReadIntact(from, to int64, maxBytes int) (batches []byte, next int64, err error) {
	batches, err = dirs.Call(p.set.dirs.DirOf(p.log), func() ([]byte, error) { return p.log.ReadIntact(nil, from, to, maxBytes) })
	next = to
	for rest := batches; len(rest) > 0 && err == nil; {
		var h batch.Header
		if h, err = batch.ParseHeader(rest); err == nil {
			next, rest = h.NextOffset(), rest[min(h.Size(), len(rest)):]
		}
	}
	return batches, next, err
}
