package offline

import (
	"cmp"
	"math"
	"slices"

	"millrace/engine/batch"
	"millrace/engine/format"
	"millrace/engine/producer"
)

// The damaged parts of a segment may have had markers of transactions. A replica that copies the log learns its producers from the
// batches alone. Without the markers it would keep transactions open, or end them with a later marker of another kind. So each
// transaction that ended in a gap gets a marker there, with an epoch between those of the batches around it.

// lostMarker replaces a marker that was in a gap.
type lostMarker struct {
	offset           int64
	producerID       int64
	epoch            int16
	coordinatorEpoch int32
	kind             batch.Marker
}

// txnProducer is what the batches read so far say about a transactional producer.
type txnProducer struct {
	known            bool
	epoch            int16
	coordinatorEpoch int32
	open             bool         // its newest batch is not a marker
	newest           int64        // offset of that batch
	ended            bool         // a marker was read
	end              int64        // offset of the first one
	kind             batch.Marker // of the first one
}

// txnGap is a range of lost offsets, with the producers that may have ended a transaction there.
type txnGap struct {
	from, to  int64
	producers map[int64]*besideGap
}

// besideGap is what the batches before and after a gap say about a producer.
type besideGap struct{ before, after txnProducer }

// txnHistory follows the transactions of a log through its intact parts.
type txnHistory struct {
	e         *format.LogEntry
	producers map[int64]txnProducer
	gaps      []*txnGap
}

// lostMarkers reads the intact and the salvaged batches of a log and returns the markers that its gaps need, in order.
func (r *repair) lostMarkers(st *checkedState, e *format.LogEntry) ([]lostMarker, error) {
	if e.Producers == nil {
		return nil, nil
	}
	newest, err := producer.Decode(e.Producers)
	if err != nil {
		return nil, err
	}
	x := &txnHistory{e: e, producers: make(map[int64]txnProducer)}
	r.x.progress.begin("reading the transactions of "+st.Name(), st.segmentBytes())
	if err := r.walkSaved(st, e, x.apply, x.gap); err != nil {
		return nil, err
	}
	return x.lost(newest), nil
}

func (x *txnHistory) gap(from, to int64) {
	if from >= to {
		return
	}
	g := &txnGap{from: from, to: to, producers: make(map[int64]*besideGap)}
	for id, p := range x.producers {
		if p.open {
			g.producers[id] = &besideGap{before: p}
		}
	}
	for _, t := range x.e.Aborted.Entries() {
		if t.LastOffset >= from && t.LastOffset < to && g.producers[t.ProducerID] == nil {
			g.producers[t.ProducerID] = &besideGap{before: x.producers[t.ProducerID]}
		}
	}
	x.gaps = append(x.gaps, g)
}

func (x *txnHistory) apply(b *inspectedBatch) {
	if !b.h.IsTransactional() {
		return
	}
	p := txnProducer{known: true, epoch: b.h.ProducerEpoch, newest: b.h.BaseOffset, open: true}
	if b.h.IsControl() {
		marker, coordinatorEpoch, err := batch.ParseMarker(b.raw)
		if err != nil {
			return
		}
		p.open, p.ended, p.end, p.kind, p.coordinatorEpoch = false, true, b.h.BaseOffset, marker, coordinatorEpoch
	}
	x.producers[b.h.ProducerID] = p
	for _, g := range x.gaps {
		beside := g.producers[b.h.ProducerID]
		switch {
		case beside == nil:
		case !beside.after.known:
			beside.after = p
		case !beside.after.ended:
			beside.after.ended, beside.after.end, beside.after.kind = p.ended, p.end, p.kind
		}
	}
}

// lost returns the markers of all gaps. newest are the producers at the end of the log. If several gaps have fewer offsets than
// producers, one may have no room for a marker; its transaction then ends with the next marker of its producer.
func (x *txnHistory) lost(newest *producer.State) (all []lostMarker) {
	last := make(map[int64]producer.Entry, newest.Len())
	for _, p := range newest.Entries() {
		last[p.ProducerID] = p
	}
	closed := make(map[int64]int64) // by producer: offset of the newest marker of an earlier gap
	for _, g := range x.gaps {
		taken, abortedLater := make(map[int64]bool), make(map[int64]bool)
		next := make(map[int64]int64)  // by producer: first offset of the next transaction that was aborted or is open
		abort := make(map[int64]int64) // by producer: offset where that one was aborted
		for _, t := range x.e.Aborted.Entries() {
			switch {
			case t.LastOffset < g.from:
				closed[t.ProducerID] = max(closed[t.ProducerID], t.LastOffset)
				continue
			case t.FirstOffset < g.from:
				abortedLater[t.ProducerID] = true
			case next[t.ProducerID] == 0:
				next[t.ProducerID], abort[t.ProducerID] = t.FirstOffset, t.LastOffset
			}
			if t.LastOffset < g.to {
				taken[t.LastOffset] = true
				all = append(all, g.marker(t.ProducerID, t.LastOffset, batch.Abort, last))
			}
		}
		var committed []int64
		for id, p := range g.producers {
			newest, known := last[id]
			open := known && newest.TxnStartOffset >= 0
			if open && newest.TxnStartOffset >= g.from && next[id] == 0 {
				next[id] = newest.TxnStartOffset
			}
			if p.after.ended && p.after.kind == batch.Abort && (next[id] == 0 || p.after.end < next[id]) {
				next[id] = p.after.end // of a transaction without records here
			}
			if p.after.known && next[id] == 0 {
				continue // the next marker ends this transaction too
			}
			stillOpen := open && newest.TxnStartOffset < g.from
			if !abortedLater[id] && p.committed(stillOpen, abort[id]) && closed[id] <= p.before.newest {
				committed = append(committed, id)
			}
		}
		// Each transaction ended here or in a later gap, and before the next one of its producer. The producer with the
		// least room comes first.
		until := func(id int64) int64 { return cmp.Or(next[id], math.MaxInt64) }
		slices.SortFunc(committed, func(a, b int64) int { return cmp.Or(cmp.Compare(until(a), until(b)), cmp.Compare(a, b)) })
		at := g.from
		for _, id := range committed {
			for taken[at] {
				at++
			}
			if at >= min(until(id), g.to) {
				continue
			}
			all = append(all, g.marker(id, at, batch.Commit, last))
			closed[id] = at
			at++
		}
	}
	slices.SortFunc(all, func(a, b lostMarker) int { return cmp.Compare(a.offset, b.offset) })
	return all
}

// committed reports whether a lost marker has committed the transaction that was open before the gap. It was not
// aborted. abort is the offset of the marker of the next aborted transaction; 0: there is none.
func (p *besideGap) committed(stillOpen bool, abort int64) bool {
	if p.after.ended && p.after.kind == batch.Commit && (abort == 0 || p.after.end < abort) {
		return false // that marker ends this transaction too
	}
	return p.before.open && !stillOpen
}

// marker returns a marker whose epoch fits between the producer's epochs before and after the gap. Under the newer
// protocol a marker has the epoch after that of its transaction.
func (g *txnGap) marker(id, offset int64, kind batch.Marker, last map[int64]producer.Entry) lostMarker {
	m := lostMarker{offset: offset, producerID: id, kind: kind}
	p := g.producers[id]
	before, after := p.before, p.after
	if newest, ok := last[id]; ok {
		m.coordinatorEpoch = max(0, newest.CoordinatorEpoch)
		if !after.known {
			after = txnProducer{known: true, epoch: newest.ProducerEpoch}
		}
	}
	switch {
	case before.known && after.known:
		m.epoch = max(before.epoch, min(before.epoch+1, after.epoch))
	case before.known:
		m.epoch = before.epoch
	default:
		m.epoch = max(0, after.epoch)
	}
	return m
}
