package format

import (
	"millrace/engine/batch"
	"millrace/engine/epoch"
	"millrace/engine/index"
	"millrace/engine/producer"
)

// ApplyBatch applies what a batch means beside its records: leader epoch, producer and transaction. b holds the whole batch, of
// which only markers are read, and h its final header. It returns p, or a new state for the first batch with a producer id.
func ApplyBatch(b []byte, h *batch.Header, p *producer.State, epochs *epoch.Cache, aborted *index.Aborted) *producer.State {
	epochs.Assign(h.LeaderEpoch, h.BaseOffset)
	if !h.HasProducer() {
		return p
	}
	if p == nil {
		p = producer.New()
	}
	if !h.IsControl() {
		p.Apply(*h)
		return p
	}
	marker, coordinatorEpoch, err := batch.ParseMarker(b)
	if err != nil {
		return p // an unknown kind of control batch ends no transaction
	}
	if txn, ok := p.ApplyControl(*h, marker, coordinatorEpoch); ok {
		aborted.Append(txn)
	}
	return p
}

// CutBatches undoes the effects of the batches at end and above. A transaction that loses its marker and keeps records is open
// again. Otherwise the next marker would find none, and aborted records would pass for committed ones. No state remembers the
// transactions of settled commit markers, so the caller names them in committed, unless the same markers will follow again.
func CutBatches(end int64, p *producer.State, epochs *epoch.Cache, aborted *index.Aborted, committed ...producer.OpenTxn) {
	epochs.TruncateFromEnd(end)
	cut := aborted.TruncateTo(end)
	if p == nil {
		return
	}
	p.TruncateTo(end)
	for _, t := range cut {
		if t.FirstOffset < end {
			p.Reopen(producer.OpenTxn{ProducerID: t.ProducerID, FirstOffset: t.FirstOffset})
		}
	}
	for _, t := range committed {
		p.Reopen(t)
	}
}
