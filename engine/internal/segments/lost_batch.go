package segments

import (
	"millrace/engine/batch"
	"millrace/engine/format"
)

// AppendLost adds a batch of data whose records are lost to l, as the record seq. The batch gets a sealed segment of its own whose file
// is never created. So no read can return its bytes, every opening finds the loss again, and it heals like any missing file.
func (a *Appender) AppendLost(l *List, h *batch.Header, seq uint64) error {
	if err := a.Seal(l); err != nil {
		return err
	}
	if err := l.makeDir(); err != nil {
		return err
	}
	g := l.newSegment(h.BaseOffset, l.store.o.Now().UnixMilli(), l.NextGeneration())
	g.addToIndex(h, 0, l.indexInterval.Load())
	g.size, g.next = int64(h.Size()), h.NextOffset()
	g.sealed, g.hasFile, g.incomplete = true, true, true
	l.mu.Lock()
	if empty := l.active(); empty != nil { // a full disk has kept its first batch out
		l.segments = l.segments[:len(l.segments)-1]
		l.abandon([]*Segment{empty})
	}
	l.segments = append(l.segments, g)
	l.size, l.end = l.size+g.size, g.next
	l.mu.Unlock()
	l.Producers = format.ApplyBatch(nil, h, l.Producers, &l.Epochs, &l.Aborted)
	l.Seq, l.Epoch = seq, max(l.Epoch, h.LeaderEpoch)
	l.CheckpointDue.Store(true)
	return nil
}
