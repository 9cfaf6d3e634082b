package group

import (
	"fmt"

	"millrace/broker/coordinator"
	"millrace/broker/coordinator/group/record"
	"millrace/broker/protocol/errcode"
)

var (
	// ErrUnknownRecord means that a record has a type that this package does not support, such as one of a later Kafka
	// version. Such records are skipped when the log is loaded.
	ErrUnknownRecord = fmt.Errorf("group: %w", coordinator.ErrUnknownRecord)
	// ErrCorruptRecord means that a record's key or value cannot be decoded.
	ErrCorruptRecord = record.ErrCorrupt
)

// AppendErrorCode converts the error code of a failed append for clients of a group, as Kafka does. The client then
// retries or looks for the coordinator.
func AppendErrorCode(code int16) int16 {
	switch code {
	case errcode.UnknownTopicOrPartition, errcode.NotEnoughReplicas, errcode.NotEnoughReplicasAfterAppend, errcode.RequestTimedOut:
		return errcode.CoordinatorNotAvailable
	case errcode.NotLeaderOrFollower, errcode.KafkaStorageError:
		return errcode.NotCoordinator
	case errcode.MessageTooLarge, errcode.RecordListTooLarge:
		return errcode.UnknownServerError
	default:
		return code
	}
}
