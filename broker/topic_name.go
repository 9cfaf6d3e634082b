package broker

import (
	"regexp"

	"millrace/broker/errcode"
)

// The names of Kafka's internal topics.
const (
	offsetsTopic          = "__consumer_offsets" // state of groups and their committed offsets
	transactionStateTopic = "__transaction_state"
	clusterMetadataTopic  = "__cluster_metadata"
)

var topicCharacters = regexp.MustCompile(`^[a-zA-Z0-9._-]+$`)

// topicNameFault checks a name as Kafka's Topic.validate does; the text is Kafka's.
func topicNameFault(name string) *fault {
	switch {
	case name == "":
		return faultf(errcode.InvalidTopicException, "Topic name is invalid: the empty string is not allowed")
	case name == "." || name == "..":
		return faultf(errcode.InvalidTopicException, "Topic name is invalid: '%s' is not allowed", name)
	case len(name) > 249:
		return faultf(errcode.InvalidTopicException, "Topic name is invalid: the length of '%.60s...' is longer than the max allowed length 249", name)
	case !topicCharacters.MatchString(name):
		return faultf(errcode.InvalidTopicException, "Topic name is invalid: '%s' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'", name)
	default:
		return nil
	}
}

// isReservedTopic reports whether a topic must not be created because a client uses its name. The cluster's metadata is
// not a topic here, and the topic of the transaction state needs certain partitions and settings.
func isReservedTopic(name string) bool {
	return name == clusterMetadataTopic || name == transactionStateTopic
}

// isInternalTopic reports whether a topic has the records of a coordinator.
func isInternalTopic(name string) bool {
	return name == offsetsTopic || name == transactionStateTopic
}
