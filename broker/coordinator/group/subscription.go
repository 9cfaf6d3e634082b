package group

import (
	"millrace/broker/coordinator/group/consumer"
	"millrace/broker/coordinator/group/record"
)

// consumerProtocolType is the protocol type of Kafka's consumers. Their metadata is a subscription, which can be decoded.
const consumerProtocolType = "consumer"

// subscriptionTopics adds the topics of a member's subscription to topics. It decodes version 0, which is the prefix of
// all later versions. It returns false if the metadata is malformed.
func subscriptionTopics(metadata []byte, lists *consumer.TopicLists, topics map[string]struct{}) bool {
	r := record.NewReader(metadata)
	if version := r.Int16(); version < 0 {
		return false
	}
	if names, repeated := lists.Read(&r); !repeated && !r.Failed() {
		for _, name := range names {
			topics[name] = struct{}{}
		}
	}
	if n := r.Int32(); n >= 0 { // user data; a negative length means null
		r.Take(int(n))
	}
	return !r.Failed()
}
