package request

import (
	"fmt"

	"millrace/broker/protocol/errcode"
	"millrace/broker/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Error is an error of an admin request, with the code and the message for the client.
type Error struct {
	Code int16
	Text string
}

// Error returns the message.
func (e *Error) Error() string { return e.Text }

// Errorf returns an Error with a formatted message.
func Errorf(code int16, format string, args ...any) *Error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// Outcome returns the code and the message of an error for the client.
func Outcome(err error) (int16, *string) {
	if err == nil {
		return errcode.None, nil
	}
	code, text := AdminCode(err), err.Error()
	return code, &text
}

// Denied returns the error for a missing permission on a type of resource.
func Denied(kind kmsg.ACLResourceType) *Error {
	code := errcode.ClusterAuthorizationFailed
	switch kind {
	case acl.Topic:
		code = errcode.TopicAuthorizationFailed
	case acl.Group:
		code = errcode.GroupAuthorizationFailed
	case acl.TransactionalID:
		code = errcode.TransactionalIDAuthorizationFailed
	}
	return &Error{code, DeniedText(code)}
}

// DeniedText returns Kafka's message for a code of Denied.
func DeniedText(code int16) string {
	switch code {
	case errcode.TopicAuthorizationFailed:
		return "Topic authorization failed."
	case errcode.GroupAuthorizationFailed:
		return "Group authorization failed."
	case errcode.TransactionalIDAuthorizationFailed:
		return "Transactional Id authorization failed."
	default:
		return "Cluster authorization failed."
	}
}
