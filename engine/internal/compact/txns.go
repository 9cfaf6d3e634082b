package compact

import (
	"millrace/engine/batch"
	"millrace/engine/index"
)

// cleanTxns follows the transactions through the batches of a log, in order. It finds the aborted batches, and the
// markers that end nothing that is still in the log (Kafka: CleanedTransactionMetadata).
type cleanTxns struct {
	pending   []index.AbortedTxn // not begun yet, ordered by first offset
	aborted   map[int64]bool     // producers in an aborted transaction; true once a batch of it was seen
	committed map[int64]bool     // producers of whose current transaction, which will commit, a batch was seen
}

func newCleanTxns(aborted []index.AbortedTxn) *cleanTxns {
	return &cleanTxns{pending: aborted, aborted: make(map[int64]bool), committed: make(map[int64]bool)}
}

func (t *cleanTxns) beginUpTo(offset int64) {
	for len(t.pending) > 0 && t.pending[0].FirstOffset <= offset {
		if id := t.pending[0].ProducerID; !t.aborted[id] {
			t.aborted[id] = false
		}
		t.pending = t.pending[1:]
	}
}

// data reports whether a batch of data was aborted.
func (t *cleanTxns) data(h *batch.Header) bool {
	t.beginUpTo(h.LastOffset())
	if !h.IsTransactional() {
		return false
	}
	if _, ok := t.aborted[h.ProducerID]; ok {
		t.aborted[h.ProducerID] = true
		return true
	}
	t.committed[h.ProducerID] = true
	return false
}

// control reports whether a control batch ends nothing that is still in the log. It may then be removed after its delete horizon.
func (t *cleanTxns) control(h *batch.Header, b []byte) bool {
	t.beginUpTo(h.LastOffset())
	if h.NumRecords == 0 {
		return true // emptied before
	}
	marker, _, err := batch.ParseMarker(b)
	if err != nil {
		return false
	}
	switch marker {
	case batch.Abort:
		seen := t.aborted[h.ProducerID]
		delete(t.aborted, h.ProducerID)
		return !seen
	case batch.Commit:
		seen := t.committed[h.ProducerID]
		delete(t.committed, h.ProducerID)
		return !seen
	default:
		return false
	}
}
