// Package producer keeps the state of a log's idempotent and transactional producers, by Kafka's rules
// (ProducerStateManager, ProducerAppendInfo, ProducerStateEntry).
//
//	Check / CheckMarker     is it the next batch, one that we have, or out of order? May this
//	   |                    transaction begin, or end, here? Leaders only; reads only
//	   v
//	(the log gives offsets and places the batch)
//	   |
//	   v
//	Apply / ApplyControl    the batch is part of the log now: remember it.
//	   |                    Recovery and followers call only these.
//	   v
//	Settle                  the high watermark has passed it
//
// # Contract
//
//   - Of each producer the last five batches are kept; a batch with the same epoch and the same
//     sequence range as one of them is a duplicate, and gets the offsets of the original.
//   - The next sequence follows the last one, and 2^31-1 is followed by 0. A new epoch starts at 0. An unknown producer
//     may start anywhere, because its state may have expired.
//   - An older epoch is refused (ErrInvalidEpoch).
//   - A transaction begins only if its coordinator has confirmed that the partition belongs to it (Admission), and no
//     marker has come since. A batch never joins a transaction of an older epoch.
//   - The state before a marker is kept until the high watermark has passed the marker (unstable.go). Until then its
//     transaction holds the last stable offset back, and a truncation that removes the marker restores that state.
//   - The state depends only on the batches that were applied, in their order, and on the calls that settle or forget.
//     Encoding is deterministic. The names that coordinators give to transactions are not encoded: only the leader that
//     received them has them.
//
// # Threads
//
// The package has no locks. The owner of the log locks.
package producer
