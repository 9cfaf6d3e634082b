package engine

import (
	"fmt"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/ring"
	"millrace/internal/disabledrules"
)

// partBatch is the large batch whose parts are being replayed. A shard writes one at a time, so there is only one.
type partBatch struct {
	run format.PartRun
	b   *ring.Slab // nil while the parts are of no use
	// head is from the first part of run, for the case that a part is damaged or missing. It is only set with Options.Heals.
	head format.Remains
}

// takePart keeps a part until the closing record comes or another batch begins.
func (r *recovery) takePart(l *Log, c *format.Commit, row *format.Row, bad bool) error {
	p := &r.parts
	if row.Base == 0 {
		if r.dropParts(); r.s.e.o.Heals {
			p.head = c.Remains(row, bad)
		}
	}
	var payload []byte
	if !bad {
		payload = c.Payload(row)
	}
	p.run.Take(row, c.Head.LSN, payload, bad)
	if p.run.Bad != "" || row.HW <= 0 || row.HW > MaxBatchBytes || int64(p.run.Got) > row.HW {
		r.dropParts()
		return nil
	}
	if p.b == nil {
		if err := r.makeLargeRoom(); err != nil {
			return err
		}
		b, err := r.s.ownSlab(l, int(row.HW))
		if err != nil {
			return err
		}
		b.SetFirst(c.Head.LSN)
		p.b = b
	}
	copy(p.b.Bytes()[row.Base:], payload)
	return nil
}

// makeLargeRoom bounds the memory of large batches beside the ring, as claimRoom does.
func (r *recovery) makeLargeRoom() error {
	s := r.s
	if s.large.bytes <= s.e.o.RingBytes/4 {
		return nil
	}
	if err := r.moveAll(); err != nil && !disk.NoSpace(err) {
		return fmt.Errorf("engine: recovery: %w", err)
	}
	s.large.wanted = true
	s.reclaimLarge()
	s.large.wanted = false
	return nil
}

// dropParts frees parts that do not count. run stays, because it has the reason.
func (r *recovery) dropParts() {
	b := r.parts.b
	if b == nil {
		return
	}
	r.parts.b = nil
	r.s.mu.Lock()
	b.Abandon()
	r.s.mu.Unlock()
}

// applyWhole handles a closing record: it appends the batch that the parts make.
func (r *recovery) applyWhole(l *Log, c *format.Commit, row *format.Row) error {
	p := &r.parts
	h, err := p.run.Join(row)
	if err != nil || p.b == nil {
		// A crash cannot leave this record without all parts before it, so this is damage.
		reason := fmt.Sprintf("record %d in commit %d is damaged: %v", row.Seq, c.Head.LSN, err)
		if p.run.LogID != row.LogID || p.run.Seq != row.Seq || p.run.First == 0 || !r.s.e.o.Heals {
			r.quarantine(l, reason)
			return nil
		}
		r.dropParts()
		return r.applyLost(l, c, row, lostBatch{p.head, p.run.Size, p.run.First}, reason)
	}
	if h.BaseOffset < l.end {
		r.quarantine(l, fmt.Sprintf("commit %d has offset %d again", c.Head.LSN, h.BaseOffset))
		return nil
	}
	b := p.b
	p.b = nil
	r.pushBatch(l, c, row, &h, b, 0, p.run.Size)
	return nil
}

// endParts drops a batch without closing record, which a crash has cut off. It was never part of its log.
func (r *recovery) endParts() {
	p := &r.parts
	if l := r.logs[p.run.LogID]; disabledrules.CountParts && p.b != nil && l != nil && l.seq+1 == p.run.Seq && !l.dropped {
		if h, err := batch.ParseHeader(p.b.Bytes()); err == nil && h.BaseOffset >= l.end {
			b := p.b
			p.b = nil
			r.pushBatch(l, &format.Commit{Head: format.CommitHeader{LSN: p.run.First}}, &format.Row{Seq: p.run.Seq, HW: -1}, &h, b, 0, p.run.Size)
		}
	}
	r.dropParts()
}
