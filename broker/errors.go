package broker

import (
	"errors"

	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/producer"
)

// Kafka's error codes, by their names in Errors.java.
const (
	errNone                        int16 = 0
	errUnknownServer               int16 = -1
	errOffsetOutOfRange            int16 = 1
	errCorruptMessage              int16 = 2
	errUnknownTopicOrPartition     int16 = 3
	errLeaderNotAvailable          int16 = 5
	errNotLeaderOrFollower         int16 = 6
	errRequestTimedOut             int16 = 7
	errMessageTooLarge             int16 = 10
	errCoordinatorLoadInProgress   int16 = 14
	errCoordinatorNotAvailable     int16 = 15
	errNotCoordinator              int16 = 16
	errInvalidTopic                int16 = 17
	errNotEnoughReplicas           int16 = 19
	errNotEnoughAfterAppend        int16 = 20
	errInvalidRequiredAcks         int16 = 21
	errTopicAuth                   int16 = 29
	errGroupAuth                   int16 = 30
	errClusterAuth                 int16 = 31
	errInvalidTimestamp            int16 = 32
	errUnsupportedSASLMechanism    int16 = 33
	errIllegalSASLState            int16 = 34
	errUnsupportedVersion          int16 = 35
	errTopicAlreadyExists          int16 = 36
	errInvalidPartitions           int16 = 37
	errInvalidReplicationFactor    int16 = 38
	errInvalidReplicaAssignment    int16 = 39
	errInvalidConfig               int16 = 40
	errNotController               int16 = 41
	errInvalidRequest              int16 = 42
	errPolicyViolation             int16 = 44
	errOutOfOrderSequence          int16 = 45
	errInvalidProducerEpoch        int16 = 47
	errInvalidTxnState             int16 = 48
	errInvalidProducerIDMapping    int16 = 49
	errConcurrentTransactions      int16 = 51
	errTxnCoordinatorFenced        int16 = 52
	errTransactionalIDAuth         int16 = 53
	errSecurityDisabled            int16 = 54
	errOperationNotAttempted       int16 = 55
	errKafkaStorage                int16 = 56
	errLogDirNotFound              int16 = 57
	errSASLAuthenticationFailed    int16 = 58
	errDelegationTokensOff         int16 = 61
	errFetchSessionIDNotFound      int16 = 70
	errInvalidFetchSessionEpoch    int16 = 71
	errListenerNotFound            int16 = 72
	errTopicDeletionDisabled       int16 = 73
	errFencedLeaderEpoch           int16 = 74
	errUnknownLeaderEpoch          int16 = 75
	errUnsupportedCompression      int16 = 76
	errOffsetNotAvailable          int16 = 78
	errPreferredLeaderNotAvailable int16 = 80
	errEligibleLeadersNotAvailable int16 = 83
	errElectionNotNeeded           int16 = 84
	errNoReassignmentInProgress    int16 = 85
	errInvalidRecord               int16 = 87
	errInvalidRecordState          int16 = 121
	errGroupIDNotFound             int16 = 69
	errFencedStateEpoch            int16 = 124
	errInvalidRegularExpression    int16 = 128
	errStreamsInvalidTopology      int16 = 130
	errShareSessionLimit           int16 = 133
	errProducerFenced              int16 = 90
	errThrottlingQuotaExceeded     int16 = 89
	errResourceNotFound            int16 = 91
	errDuplicateResource           int16 = 92
	errUnacceptableCredential      int16 = 93
	errInvalidUpdateVersion        int16 = 95
	errFeatureUpdateFailed         int16 = 96
	errUnknownTopicID              int16 = 100
	errBrokerIDNotRegistered       int16 = 102
	errMismatchedEndpointType      int16 = 114
	errUnsupportedEndpointType     int16 = 115
	errTransactionAbortable        int16 = 120

	// errConcurrentChange is retriable for every admin client.
	errConcurrentChange = errNotController
)

// codeOf returns the Kafka error code for an error of the engine or of package replica. adminCode adds those of the
// metadata.
func codeOf(err error) int16 {
	switch {
	case err == nil:
		return errNone
	case errors.Is(err, replica.ErrNotLeader):
		return errNotLeaderOrFollower
	case errors.Is(err, replica.ErrFencedEpoch), errors.Is(err, engine.ErrStaleEpoch):
		return errFencedLeaderEpoch
	case errors.Is(err, replica.ErrUnknownEpoch):
		return errUnknownLeaderEpoch
	case errors.Is(err, replica.ErrTimedOut):
		return errRequestTimedOut
	case errors.Is(err, replica.ErrNotAvailable):
		return errOffsetNotAvailable
	case errors.Is(err, replica.ErrNotEnoughAfter):
		return errNotEnoughAfterAppend
	case errors.Is(err, replica.ErrStopped):
		return errKafkaStorage
	case errors.Is(err, replica.ErrNotEnough):
		return errNotEnoughReplicas
	case errors.Is(err, replica.ErrPartitionGone), errors.Is(err, engine.ErrDropped):
		return errUnknownTopicOrPartition
	case errors.Is(err, engine.ErrOffsetOutOfRange):
		return errOffsetOutOfRange
	case errors.Is(err, engine.ErrTooLarge):
		return errMessageTooLarge
	case errors.Is(err, producer.ErrOutOfOrderSequence):
		return errOutOfOrderSequence
	case errors.Is(err, producer.ErrInvalidEpoch):
		return errInvalidProducerEpoch
	case errors.Is(err, producer.ErrInvalidTxnState):
		return errInvalidTxnState
	case errors.Is(err, producer.ErrCoordinatorFenced):
		return errTxnCoordinatorFenced
	case errors.Is(err, producer.ErrNotAdmitted), errors.Is(err, producer.ErrStaleAdmission):
		return errNotEnoughReplicas // retriable
	case errors.Is(err, producer.ErrOlderOpen):
		return errTransactionAbortable
	case errors.Is(err, engine.ErrDiskFull), errors.Is(err, engine.ErrFailed), errors.Is(err, engine.ErrQuarantined):
		return errKafkaStorage
	default:
		return errUnknownServer
	}
}
