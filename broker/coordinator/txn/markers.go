package txn

import (
	"slices"
	"time"

	"millrace/broker/protocol/errcode"
)

// Markers is a call to write the markers of a transaction to its partitions. MarkerAnswered must be called for each
// partition.
type Markers struct {
	ID string
	Transaction
	MarkerEpoch      int16 // epoch in the markers; with the newer protocol it is above that of the transaction's batches
	Commit           bool
	CoordinatorEpoch int32
	Partitions       []Partition
}

// awaitMarkers makes the markers of all partitions due.
func (t *transactional) awaitMarkers() {
	t.marked, t.unmarked, t.unsent = make([]bool, len(t.partitions)), len(t.partitions), slices.Clip(t.partitions)
}

// sendMarkers sends the markers in t.unsent.
func (s *Machine) sendMarkers(t *transactional) {
	s.change(t)
	if len(t.unsent) > 0 {
		s.fx.Calls = append(s.fx.Calls, &Markers{
			ID: t.id, Transaction: t.transaction(), MarkerEpoch: t.epoch, Commit: t.state == PrepareCommit,
			CoordinatorEpoch: s.cfg.CoordinatorEpoch, Partitions: t.unsent,
		})
	}
	t.unsent, t.sendAt = nil, time.Time{}
	if t.unmarked == 0 {
		s.wake(s.now)
	}
}

// MarkerAnswered handles a partition's answer to a marker of m. When all markers are written the transaction is complete.
//
// INVALID_PRODUCER_EPOCH means that the partition has a newer marker. TRANSACTION_COORDINATOR_FENCED means that another
// coordinator leads and sends its own markers. After any other error the marker is sent again.
func (s *Machine) MarkerAnswered(now time.Time, m *Markers, p Partition, code int16) Effects {
	s.begin(now)
	t := s.ids[m.ID]
	if t == nil || !t.state.ending() || t.transaction() != m.Transaction {
		return s.take() // a late answer: the transaction is complete
	}
	i, found := slices.BinarySearchFunc(t.partitions, p, comparePartitions)
	if !found || t.marked[i] {
		return s.take()
	}
	switch code {
	case errcode.None, errcode.InvalidProducerEpoch:
		t.marked[i] = true
		if t.unmarked--; t.unmarked == 0 {
			s.complete(t)
		}
	case errcode.TransactionCoordinatorFenced:
	default:
		if t.unsent = append(t.unsent, t.partitions[i]); t.sendAt.IsZero() {
			t.sendAt = now.Add(retryPause)
		}
		s.wake(t.sendAt)
	}
	return s.take()
}
