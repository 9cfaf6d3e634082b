package offline

import (
	"slices"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/epoch"
	"millrace/engine/format"
	"millrace/engine/producer"
	"millrace/internal/testkit/testseed"

	"pgregory.net/rapid"
)

// txnBatches is a log of transactional batches with one record each, and markers.
type txnBatches [][]byte

func (x *txnBatches) data(producerID int64, epoch int16) {
	b := batch.NewBuilder(int64(len(*x)), 0)
	b.SetProducer(producerID, epoch, 0)
	b.SetTransactional()
	b.Append(0, nil, nil, nil)
	*x = append(*x, b.Build())
}

func (x *txnBatches) marker(producerID int64, epoch int16, kind batch.Marker) {
	*x = append(*x, batch.BuildMarker(int64(len(*x)), 0, producerID, epoch, 0, kind, 0))
}

func headerOf(b []byte) batch.Header {
	h, err := batch.ParseHeader(b)
	if err != nil {
		panic(err)
	}
	return h
}

// entry is what the checkpoint says of a log with these batches.
func (x txnBatches) entry() (*format.LogEntry, *producer.State) {
	e, p := &format.LogEntry{}, producer.New()
	var epochs epoch.Cache
	for _, b := range x {
		h := headerOf(b)
		p = format.ApplyBatch(b, &h, p, &epochs, &e.Aborted)
	}
	return e, p
}

// fates says of each data batch how its transaction ended, -1 for one that is open, as a reader finds it that knows only the batches.
func (x txnBatches) fates() map[int64]batch.Marker {
	fates, open := make(map[int64]batch.Marker), make(map[int64][]int64)
	for _, b := range x {
		h := headerOf(b)
		if !h.IsControl() {
			open[h.ProducerID] = append(open[h.ProducerID], h.BaseOffset)
			fates[h.BaseOffset] = -1
			continue
		}
		kind, _, err := batch.ParseMarker(b)
		if err != nil {
			panic(err)
		}
		for _, offset := range open[h.ProducerID] {
			fates[offset] = kind
		}
		delete(open, h.ProducerID)
	}
	return fates
}

// TestGapsEndTheirTransactions: whatever markers are lost, a replica that copies the repaired log finds each batch committed, aborted or open as it
// was, and no epoch goes back. Markers of several gaps may want the same offset; here, such gaps have room for all producers.
func TestGapsEndTheirTransactions(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		var all txnBatches
		epochs := map[int64]int16{}
		raises := rapid.Bool().Draw(t, "newer protocol")
		for range rapid.IntRange(2, 30).Draw(t, "batches") {
			id := rapid.Int64Range(1, 3).Draw(t, "producer")
			if rapid.IntRange(0, 2).Draw(t, "kind") > 0 {
				all.data(id, epochs[id])
				continue
			}
			if raises {
				epochs[id]++
			}
			all.marker(id, epochs[id], batch.Marker(rapid.IntRange(0, 1).Draw(t, "commit")))
		}
		e, newest := all.entry()
		x := &txnHistory{e: e, producers: make(map[int64]txnProducer)}
		var left txnBatches
		n := int64(len(all))
		single := rapid.Bool().Draw(t, "one gap")
		for at := int64(0); at < n; {
			whole := min(n, at+rapid.Int64Range(0, 12).Draw(t, "whole"))
			for _, b := range all[at:whole] {
				x.apply(&inspectedBatch{raw: b, h: headerOf(b)})
				left = append(left, b)
			}
			switch {
			case !single:
				at = min(n, whole+rapid.Int64Range(6, 12).Draw(t, "lost"))
			case len(x.gaps) == 0:
				at = min(n, whole+rapid.Int64Range(1, 6).Draw(t, "lost"))
			default:
				at = whole
			}
			x.gap(whole, at)
		}
		lost := map[int64]bool{}
		for _, m := range x.lost(newest) {
			if lost[m.offset] || slices.ContainsFunc(left, func(b []byte) bool { return headerOf(b).BaseOffset == m.offset }) {
				t.Fatalf("a marker at offset %d, which is taken", m.offset)
			}
			lost[m.offset] = true
			left = append(left, batch.BuildMarker(m.offset, 0, m.producerID, m.epoch, -1, m.kind, m.coordinatorEpoch))
		}
		slices.SortFunc(left, func(a, b []byte) int { return int(headerOf(a).BaseOffset - headerOf(b).BaseOffset) })
		was := all.fates()
		for offset, fate := range left.fates() {
			if fate != was[offset] {
				t.Errorf("the transaction of offset %d: %v, was %v", offset, fate, was[offset])
			}
		}
		newestEpoch := map[int64]int16{}
		for _, b := range left {
			h := headerOf(b)
			if h.ProducerEpoch < newestEpoch[h.ProducerID] {
				t.Errorf("offset %d: the epoch of producer %d goes back to %d", h.BaseOffset, h.ProducerID, h.ProducerEpoch)
			}
			newestEpoch[h.ProducerID] = h.ProducerEpoch
		}
	})
}
