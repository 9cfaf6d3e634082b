package group

import (
	"fmt"

	"millrace/broker/coordinator"
	"millrace/broker/group/record"
)

// Kafka's error codes in the answers of groups (Errors.java).
const (
	errNone                      int16 = 0
	errUnknownServerError        int16 = -1
	errUnknownTopicOrPartition   int16 = 3
	errNotLeaderOrFollower       int16 = 6
	errRequestTimedOut           int16 = 7
	errMessageTooLarge           int16 = 10
	errOffsetMetadataTooLarge    int16 = 12
	errCoordinatorLoadInProgress int16 = 14
	errCoordinatorNotAvailable   int16 = 15
	errNotCoordinator            int16 = 16
	errRecordListTooLarge        int16 = 18
	errNotEnoughReplicas         int16 = 19
	errNotEnoughAfterAppend      int16 = 20
	errIllegalGeneration         int16 = 22
	errInconsistentGroupProtocol int16 = 23
	errInvalidGroupID            int16 = 24
	errUnknownMemberID           int16 = 25
	errInvalidSessionTimeout     int16 = 26
	errRebalanceInProgress       int16 = 27
	errInvalidCommitOffsetSize   int16 = 28
	errInvalidRequest            int16 = 42
	errInvalidProducerEpoch      int16 = 47
	errInvalidTxnState           int16 = 48
	errTransactionFenced         int16 = 52 // TRANSACTION_COORDINATOR_FENCED
	errKafkaStorageError         int16 = 56
	errNonEmptyGroup             int16 = 68
	errGroupIDNotFound           int16 = 69
	errMemberIDRequired          int16 = 79
	errGroupMaxSizeReached       int16 = 81
	errFencedInstanceID          int16 = 82
	errGroupSubscribedToTopic    int16 = 86
	errUnstableOffsetCommit      int16 = 88
	errStaleMemberEpoch          int16 = 113
	errTransactionAbortable      int16 = 120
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
	case errUnknownTopicOrPartition, errNotEnoughReplicas, errNotEnoughAfterAppend, errRequestTimedOut:
		return errCoordinatorNotAvailable
	case errNotLeaderOrFollower, errKafkaStorageError:
		return errNotCoordinator
	case errMessageTooLarge, errRecordListTooLarge:
		return errUnknownServerError
	default:
		return code
	}
}
