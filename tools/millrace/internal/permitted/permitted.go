package permitted

import (
	"context"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// unreported stands in a response for permissions that the broker does not report.
const unreported = math.MinInt32

func has(operations int32, op kmsg.ACLOperation) bool {
	return operations == unreported || operations&(1<<op) != 0
}

// OnCluster reports whether the client has a permission on the cluster. A client that may not describe the cluster learns of none.
func OnCluster(ctx context.Context, r kmsg.Requestor, op kmsg.ACLOperation) bool {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, r)
	return err != nil || has(resp.ClusterAuthorizedOperations, op)
}

// OnTopics returns those of some topics on which the client has a permission. The client must be permitted to describe them.
func OnTopics(ctx context.Context, r kmsg.Requestor, op kmsg.ACLOperation, topics ...string) map[string]bool {
	req, found := kmsg.NewPtrMetadataRequest(), map[string]bool{}
	req.IncludeTopicAuthorizedOperations, req.Topics = true, []kmsg.MetadataRequestTopic{} // nil would mean all topics
	for _, name := range topics {
		req.Topics, found[name] = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name}), true
	}
	if resp, err := req.RequestWith(ctx, r); err == nil {
		for _, t := range resp.Topics {
			if t.Topic != nil && (t.ErrorCode != 0 || !has(t.AuthorizedOperations, op)) {
				delete(found, *t.Topic)
			}
		}
	}
	return found
}

// OnTopic is OnTopics for one topic.
func OnTopic(ctx context.Context, r kmsg.Requestor, op kmsg.ACLOperation, topic string) bool {
	return OnTopics(ctx, r, op, topic)[topic]
}
