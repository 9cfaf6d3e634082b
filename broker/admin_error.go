package broker

import (
	"context"
	"errors"
	"fmt"

	"millrace/broker/config"
	"millrace/broker/errcode"
	"millrace/engine"
	"millrace/raft"
)

// fault is an error of an admin request, with the code and the message for the client.
type fault struct {
	code int16
	text string
}

func (f *fault) Error() string { return f.text }

func faultf(code int16, format string, args ...any) *fault {
	return &fault{code, fmt.Sprintf(format, args...)}
}

// answer returns the code and the message of an error for the client.
func answer(err error) (int16, *string) {
	if err == nil {
		return errcode.None, nil
	}
	code, text := adminCode(err), err.Error()
	return code, &text
}

// adminCode returns the Kafka error code for an error of an admin request.
func adminCode(err error) int16 {
	var f *fault
	var c raft.Code
	var i *config.Invalid
	switch {
	case errors.As(err, &f):
		return f.code
	case errors.As(err, &i) && i.Malformed:
		return errcode.InvalidRequest
	case errors.Is(err, config.ErrInvalid):
		return errcode.InvalidConfig
	case errors.As(err, &c):
		return metadataCode(c)
	case errors.Is(err, raft.ErrCommandTooLarge):
		return errcode.PolicyViolation
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.Is(err, raft.ErrOutcomeUnknown):
		return errcode.RequestTimedOut
	case errors.Is(err, raft.ErrNotReady), errors.Is(err, raft.ErrClosed), errors.Is(err, engine.ErrClosed):
		return errcode.NotController
	default:
		return codeOf(err)
	}
}

// metadataCode returns the Kafka error code for a refusal by the metadata.
func metadataCode(c raft.Code) int16 {
	switch c {
	case raft.OK:
		return errcode.None
	case raft.InvalidCommand:
		return errcode.InvalidRequest
	case raft.TopicExists:
		return errcode.TopicAlreadyExists
	case raft.UnknownTopic, raft.UnknownPartition:
		return errcode.UnknownTopicOrPartition
	case raft.InvalidReplicaAssignment:
		return errcode.InvalidReplicaAssignment
	case raft.InvalidPartitions:
		return errcode.InvalidPartitions
	case raft.LimitExceeded:
		return errcode.PolicyViolation
	case raft.ConfigMismatch:
		return errcode.NotController // every admin client retries after this code
	case raft.UnsupportedLevel:
		return errcode.UnsupportedVersion
	case raft.UnknownBroker:
		return errcode.BrokerIDNotRegistered
	case raft.LevelNotSupported:
		return errcode.FeatureUpdateFailed
	case raft.NoReassignment:
		return errcode.NoReassignmentInProgress
	case raft.UnknownUser:
		return errcode.ResourceNotFound
	case raft.EligibleLeaderMissing:
		return errcode.EligibleLeadersNotAvailable
	case raft.ElectionNotNeeded:
		return errcode.ElectionNotNeeded
	case raft.NotFormed, raft.Halted:
		return errcode.NotController
	default:
		return errcode.UnknownServerError
	}
}
