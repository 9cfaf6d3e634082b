package topicname

import (
	"regexp"

	"millrace/broker/config"
	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
)

// The names of Kafka's internal topics.
const (
	Offsets          = config.OffsetsTopic // state of groups and their committed offsets
	TransactionState = config.TransactionTopic
	ClusterMetadata  = "__cluster_metadata"
)

var topicCharacters = regexp.MustCompile(`^[a-zA-Z0-9._-]+$`)

// Check checks a name as Kafka's Topic.validate does; the text is Kafka's.
func Check(name string) error {
	switch {
	case name == "":
		return request.Errorf(errcode.InvalidTopicException, "Topic name is invalid: the empty string is not allowed")
	case name == "." || name == "..":
		return request.Errorf(errcode.InvalidTopicException, "Topic name is invalid: '%s' is not allowed", name)
	case len(name) > 249:
		return request.Errorf(errcode.InvalidTopicException, "Topic name is invalid: the length of '%.60s...' is longer than the max allowed length 249", name)
	case !topicCharacters.MatchString(name):
		return request.Errorf(errcode.InvalidTopicException, "Topic name is invalid: '%s' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'", name)
	default:
		return nil
	}
}

// IsReserved reports whether a topic must not be created because a client uses its name. The cluster's metadata is
// not a topic here, and the topic of the transaction state needs certain partitions and settings.
func IsReserved(name string) bool {
	return name == ClusterMetadata || name == TransactionState
}

// IsInternal reports whether a topic has the records of a coordinator.
func IsInternal(name string) bool {
	return name == Offsets || name == TransactionState
}
