// Package inflight chooses the error for a batch that an idempotent producer sent behind a batch that has failed.
//
// Such a producer has several batches in flight. If one gets a retriable error and the cause then passes, the next one reaches
// the log with a gap in its sequence numbers. Neither reaction of the log is safe:
//
//   - A log that knows the producer reports OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka then raises its epoch and renumbers the
//     unacknowledged batches of all its partitions, so those that were already stored are stored again.
//   - A log that does not know the producer accepts any sequence number, and the earlier batch can never be stored.
//
// So the later batch gets the retriable error of the earlier one. A gap that is still there when the producer sends the batch
// again is real, and is reported. docs/internals/idempotent-clients.md has the reactions of the clients.
//
// The package has no locks and no clock. A Memory belongs to one connection, and only its event loop may use it,
// except for FailedAfterAppend.
package inflight
