package broker

import (
	"errors"

	"millrace/broker/errcode"
	"millrace/broker/replica"
	"millrace/engine"
	"millrace/engine/producer"
)

// codeOf returns the Kafka error code for an error of the engine or of package replica. adminCode adds those of the
// metadata.
func codeOf(err error) int16 {
	switch {
	case err == nil:
		return errcode.None
	case errors.Is(err, replica.ErrNotLeader):
		return errcode.NotLeaderOrFollower
	case errors.Is(err, replica.ErrFencedEpoch), errors.Is(err, engine.ErrStaleEpoch):
		return errcode.FencedLeaderEpoch
	case errors.Is(err, replica.ErrUnknownEpoch):
		return errcode.UnknownLeaderEpoch
	case errors.Is(err, replica.ErrTimedOut):
		return errcode.RequestTimedOut
	case errors.Is(err, replica.ErrNotAvailable):
		return errcode.OffsetNotAvailable
	case errors.Is(err, replica.ErrNotEnoughAfter):
		return errcode.NotEnoughReplicasAfterAppend
	case errors.Is(err, replica.ErrStopped):
		return errcode.KafkaStorageError
	case errors.Is(err, replica.ErrNotEnough):
		return errcode.NotEnoughReplicas
	case errors.Is(err, replica.ErrPartitionGone), errors.Is(err, engine.ErrDropped):
		return errcode.UnknownTopicOrPartition
	case errors.Is(err, engine.ErrOffsetOutOfRange):
		return errcode.OffsetOutOfRange
	case errors.Is(err, engine.ErrTooLarge):
		return errcode.MessageTooLarge
	case errors.Is(err, producer.ErrOutOfOrderSequence):
		return errcode.OutOfOrderSequenceNumber
	case errors.Is(err, producer.ErrInvalidEpoch):
		return errcode.InvalidProducerEpoch
	case errors.Is(err, producer.ErrInvalidTxnState):
		return errcode.InvalidTxnState
	case errors.Is(err, producer.ErrCoordinatorFenced):
		return errcode.TransactionCoordinatorFenced
	case errors.Is(err, producer.ErrNotAdmitted), errors.Is(err, producer.ErrStaleAdmission):
		return errcode.NotEnoughReplicas // retriable
	case errors.Is(err, producer.ErrOlderOpen):
		return errcode.TransactionAbortable
	case errors.Is(err, engine.ErrDiskFull), errors.Is(err, engine.ErrFailed), errors.Is(err, engine.ErrQuarantined):
		return errcode.KafkaStorageError
	default:
		return errcode.UnknownServerError
	}
}
