// Package txn is Kafka's transaction coordinator as a state machine. For each transactional id it has the producer, the
// partitions of the current transaction and its outcome.
//
//	request, Question of a partition's leader ---> Machine ---> Effects { Records, Replies, Calls: Markers }
//	clock tick, answers to markers ------------->    ^             |
//	Replay(record) ------------------------------ __transaction_state
//
// A Machine is the state of one partition of __transaction_state. It implements coordinator.Machine.
//
//	         first partition            EndTxn, timeout, new producer           all markers are written
//	Empty ------------------> Ongoing ---------------------------> PrepareCommit -----------------> CompleteCommit
//	  ^                          ^  |                                                                   |
//	  |                          |  +----------------------------> PrepareAbort ------------------> CompleteAbort
//	  |                          +----------------------------- next transaction -----------------------+
//	  +-------------------------------- InitProducerId -------------------------------------------------+
//
// # Two protocols
//
// The newer protocol (KIP-890) raises the producer's epoch with each transaction. The version of a request determines the
// protocol: EndTxn 5, Produce 12 and TxnOffsetCommit 5 are the first versions of the newer one. An abort by the
// coordinator always raises the epoch, which fences the producer.
//
// A transaction is identified by the producer id, the epoch of its batches and its start time. Start times grow within an
// epoch, so that a late marker or answer of the older protocol cannot affect the next transaction.
//
// # Contract
//
//   - A transaction has ended for its client when the Prepare record is committed. The markers are sent after that. The Complete
//     record follows when all of them are written.
//   - In a Prepare state every request for the id gets CONCURRENT_TRANSACTIONS. The answer is delayed for a moment, because most
//     transactions are complete by then and the request can be handled.
//   - A marker is repeated until its partition has it, has a newer one, or does not exist. An answer counts only for the
//     transaction that the marker belongs to.
//   - The record of an ongoing transaction lists at least the partitions that were added. That of a wide one may list more.
//   - The log may refuse a step. Steps that no client would repeat (timeouts, the end of a transaction, expiry) are tried again.
//   - If the record of an id may be older than the state of the partitions (see Config.Outdated), its producer is fenced: the
//     epoch becomes the highest possible one, and the next InitProducerId gets a new producer id.
//   - An id that is copied from the source of a mirror confirms a repeated commit and begins nothing; see CopyIDs.
//
// # Time and threads
//
// The package has no clock: time is an argument. A Machine is not safe for concurrent use. Its Runner has a lock.
package txn
