package producer

import (
	"errors"
	"fmt"

	"millrace/engine/batch"
	"millrace/internal/disabledrules"
)

// Reasons why a batch of a transaction, or its marker, is refused.
var (
	// ErrNotAdmitted: the batch would be the first of its transaction here, and the transaction's coordinator has not been asked.
	ErrNotAdmitted = errors.New("producer: the partition may not belong to the transaction")
	// ErrStaleAdmission: the transaction has ended, or another leader epoch has begun, since the coordinator was asked.
	ErrStaleAdmission = errors.New("producer: the transaction may have ended since its coordinator was asked")
	// ErrOlderOpen: a transaction of an older epoch is open. Its marker, or that of the new transaction, ends it.
	ErrOlderOpen = errors.New("producer: an older transaction of the producer is still open")
	// ErrCoordinatorFenced has the Kafka error code of its name.
	ErrCoordinatorFenced = errors.New("producer: marker of an older transaction coordinator")
)

// Transaction identifies one transaction of a producer. Under the older protocol a producer keeps its epoch, and only
// the start distinguishes its transactions. Starts grow within an epoch.
type Transaction struct {
	ProducerID int64
	Epoch      int16 // of the transaction's batches
	Start      int64 // unix milliseconds; Unnamed if unknown
}

// Unnamed is the start of a transaction whose start is unknown.
const Unnamed int64 = -1

// Marker is the end of a transaction.
type Marker struct {
	Transaction
	// MarkerEpoch is the epoch of the marker batch: that of the transaction, or a higher one under the newer protocol
	// (KIP-890) and when the coordinator itself aborts the transaction.
	MarkerEpoch      int16
	Commit           bool
	CoordinatorEpoch int32
}

// Kind is the type of the marker's control record.
func (m *Marker) Kind() batch.Marker {
	if m.Commit {
		return batch.Commit
	}
	return batch.Abort
}

// Admission is the answer of a transaction's coordinator that the partition belongs to the running transaction.
type Admission struct {
	Transaction
	LeaderEpoch int32 // of the partition's leader when it asked
	// RaisesEpoch: the producer uses the newer protocol, in which each transaction has its own epoch.
	RaisesEpoch bool
}

// runs reports whether a batch of an epoch continues the producer's open transaction.
func (e *entry) runs(epoch int16) bool { return e != nil && e.txnFirstOffset >= 0 && e.epoch == epoch }

// admit checks the first batch of a transaction. e is the producer's entry, nil if the log has none.
func (e *entry) admit(h *batch.Header, leaderEpoch int32, a *Admission) error {
	switch {
	case a == nil || a.ProducerID != h.ProducerID || a.Epoch != h.ProducerEpoch:
		return ErrNotAdmitted
	case a.LeaderEpoch != leaderEpoch && !disabledrules.StaleAdmission:
		return ErrStaleAdmission // this leader may lack a marker that came in between
	case e == nil:
		if a.RaisesEpoch && h.BaseSequence != 0 {
			// Each transaction begins with sequence 0, so an earlier batch is still to come.
			return sequenceError(*h, &entry{epoch: noEpoch})
		}
	case e.txnFirstOffset >= 0:
		return fmt.Errorf("%w: producer %d, epoch %d; the new one has epoch %d", ErrOlderOpen, h.ProducerID, e.epoch, h.ProducerEpoch)
	case e.epoch == h.ProducerEpoch && a.Start <= e.txnStart && !disabledrules.StaleAdmission:
		return ErrStaleAdmission
	}
	return nil
}

// Begin stores the name of the transaction that an admitted batch has begun. It is called after Apply.
func (s *State) Begin(a *Admission) {
	if e := s.entries[a.ProducerID]; e.runs(a.Epoch) {
		e.txnStart = a.Start
	}
}

// CheckMarker reports whether the leader may append a marker. If needed is false, the transaction has ended before and
// a later one is open, which the marker must not end.
func (s *State) CheckMarker(m *Marker) (needed bool, err error) {
	e := s.entries[m.ProducerID]
	if e == nil {
		return true, nil
	}
	open := e.txnFirstOffset >= 0
	raised := m.MarkerEpoch > m.Epoch
	switch {
	case m.MarkerEpoch < e.epoch, m.MarkerEpoch == e.epoch && raised && open:
		return false, fmt.Errorf("%w: marker of producer %d has epoch %d, current is %d", ErrInvalidEpoch, m.ProducerID, m.MarkerEpoch, e.epoch)
	case m.CoordinatorEpoch < e.coordinatorEpoch && !disabledrules.AnyCoordinator:
		return false, fmt.Errorf("%w: producer %d, marker of coordinator epoch %d, newest is %d", ErrCoordinatorFenced, m.ProducerID, m.CoordinatorEpoch, e.coordinatorEpoch)
	case open && m.MarkerEpoch == e.epoch && m.Start != Unnamed && m.Start < e.txnStart && !disabledrules.AnyCoordinator:
		return false, nil
	}
	return true, nil
}

// End stores which transaction a marker has ended, so that a late batch of it does not begin another one. It is called
// after ApplyControl.
func (s *State) End(m *Marker) {
	if e := s.entries[m.ProducerID]; e != nil && e.epoch == m.Epoch {
		e.txnStart = max(e.txnStart, m.Start)
	}
}
