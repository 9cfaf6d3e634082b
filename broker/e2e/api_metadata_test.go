package e2e

import (
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Java clients that ask for a topic by id send an empty name, not none.
func TestMetadataByTopicID(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "orders", 1)
	orders, unknown := b.Meta.Image().Topic("orders").ID, [16]byte{1}
	for _, name := range []*string{nil, kmsg.StringPtr("")} {
		req := kmsg.NewPtrMetadataRequest()
		for _, id := range [][16]byte{orders, unknown} {
			q := kmsg.NewMetadataRequestTopic()
			q.Topic, q.TopicID = name, id
			req.Topics = append(req.Topics, q)
		}
		topics := testcluster.Ask(t, c, req).Topics
		if len(topics) != 2 || topics[0].Topic == nil || *topics[0].Topic != "orders" || topics[0].TopicID != orders || len(topics[0].Partitions) != 1 {
			t.Fatalf("answer %+v", topics)
		}
		if topics[1].Topic != nil || topics[1].TopicID != unknown || topics[1].ErrorCode != errcode.UnknownTopicID {
			t.Errorf("unknown topic: %+v", topics[1])
		}
	}
}
