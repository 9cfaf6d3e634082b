package e2e

import (
	"testing"

	"millrace/broker/request/topicname"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A client that only names a topic gets no topic that CreateTopics would refuse.
func TestFirstUseCreatesNothingThatIsRefused(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b)
	testcluster.CreateTopic(t, c, "a_b", 1)
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = true
	names := []string{"a.b", "c_d", "c.d", topicname.TransactionState, topicname.ClusterMetadata, "fresh"}
	for _, name := range names {
		q := kmsg.NewMetadataRequestTopic()
		q.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, q)
	}
	testcluster.Ask(t, c, req)
	for name, want := range map[string]bool{"a_b": true, "a.b": false, "c_d": true, "c.d": false, topicname.TransactionState: false, topicname.ClusterMetadata: false, "fresh": true} {
		if got := b.Meta.Image().Topic(name) != nil; got != want {
			t.Errorf("%s exists: %t, want %t", name, got, want)
		}
	}
}
