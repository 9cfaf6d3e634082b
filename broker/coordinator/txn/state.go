package txn

import "fmt"

// State is the state of a transactional id. The values are those of the records.
type State int8

// The states, by Kafka's names.
const (
	Empty State = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
)

var stateNames = [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort"}

// String returns the name that Kafka's tools show.
func (s State) String() string {
	if s < 0 || int(s) >= len(stateNames) {
		return fmt.Sprintf("state %d", int8(s))
	}
	return stateNames[s]
}

// ending reports whether the outcome is recorded and markers are being written.
func (s State) ending() bool { return s == PrepareCommit || s == PrepareAbort }

// Partition is a partition of any topic.
type Partition struct {
	Topic     string
	Partition int32
}

// Transaction identifies one transaction. Start, in Unix milliseconds, distinguishes transactions of the same epoch.
type Transaction struct {
	ProducerID int64
	Epoch      int16 // of its batches
	Start      int64
}

// The protocol versions, with the numbers in the records (transaction.version).
const (
	olderProtocol int16 = 0
	newerProtocol int16 = 2
)

const (
	// lastEpoch is the last epoch that a client gets. The marker after it has fencedEpoch, which clients never get.
	lastEpoch   int16 = 1<<15 - 2
	fencedEpoch int16 = 1<<15 - 1

	noProducerID int64 = -1
	noEpoch      int16 = -1
	noStart      int64 = -1
)

// identity is the producer id and epoch of a client.
type identity struct {
	producerID int64
	epoch      int16
}

// noIdentity is the identity in requests without one.
var noIdentity = identity{noProducerID, noEpoch}

// entry is the state of a transactional id in its record.
type entry struct {
	producerID int64
	previousID int64 // previous producer id; noProducerID if there is none
	nextID     int64 // producer id after the current transaction; noProducerID if it does not change
	epoch      int16
	protocol   int16
	state      State
	timeoutMs  int32
	updatedMs  int64
	startMs    int64       // start of the ongoing or the last transaction of this epoch; noStart if there is none
	partitions []Partition // sorted; never modified in place
}

func (e *entry) identity() identity { return identity{e.producerID, e.epoch} }

// following returns the identity of the client after the current transaction.
func (e *entry) following() identity {
	if e.nextID != noProducerID {
		return identity{e.nextID, 0}
	}
	return e.identity()
}

// transaction returns the ongoing transaction, or the one in a Prepare state.
func (e *entry) transaction() Transaction {
	t := Transaction{e.producerID, e.epoch, e.startMs}
	if e.state.ending() && e.protocol >= newerProtocol {
		t.Epoch-- // the epoch was raised for the markers
	}
	return t
}
