package replica

import (
	"fmt"

	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/producer"
)

// EndTransaction appends the marker of a transaction to a partition that this broker leads. acked reports that the
// marker is already below the high watermark, and so flushed on all in-sync replicas. Otherwise w.Acked(tag) is
// called exactly once when it is. That wait has no time limit. After engine.ErrBusy the caller tries again when there
// is room.
func (p *Partition) EndTransaction(m *producer.Marker, w AckWaiter, tag int) (acked bool, err error) {
	r := p.markerRequest(m)
	p.mu.Lock()
	defer p.mu.Unlock()
	res, err := p.append(r, true)
	if err != nil {
		return false, err
	}
	e := waitEntry{need: res.LastOffset + 1, tag: tag, w: w}
	if e.need <= p.hw.Load() {
		return true, nil
	}
	p.markers.add(e)
	return false, nil
}

// markerRequest builds the batch of a marker.
func (p *Partition) markerRequest(m *producer.Marker) engine.AppendRequest {
	raw := batch.BuildMarker(0, 0, m.ProducerID, m.MarkerEpoch, p.set.now().UnixMilli(), m.Kind(), m.CoordinatorEpoch)
	h, err := batch.ParseHeader(raw)
	if err != nil {
		panic(fmt.Sprintf("BUG: built a bad marker: %v", err))
	}
	return engine.AppendRequest{Batch: raw, Header: h, Marker: m}
}

// LastStableOffset returns the offset after the last record that read_committed consumers may see. It moves back only
// after an unclean election. It passes no record that this replica has only in memory, so that such a consumer commits no offset
// that a crash can give to another record.
func (p *Partition) LastStableOffset() int64 {
	return min(p.log.LastStableOffset(p.hw.Load()), max(p.log.DurableEnd(), p.log.LogStartOffset()))
}

// noteFlush lets the last stable offset follow the end of the flushed records. mu must be held.
func (p *Partition) noteFlush() {
	if p.stable < p.hw.Load() {
		p.moveStable()
	}
}

// unlockAndWakeStable unlocks mu, which must be held, and calls the watchers of the last stable offset if that has moved.
func (p *Partition) unlockAndWakeStable() {
	if p.due.stableMoved {
		p.unlockAndAnswer(false, takeWaiters(), nil, true)
	} else {
		p.mu.Unlock()
	}
}

// moveStable records a move of the last stable offset; unlockAndAnswer then calls its watchers. mu must be held.
func (p *Partition) moveStable() {
	if stable := p.LastStableOffset(); stable > p.stable {
		p.stable, p.due.stableMoved = stable, true
	}
}
