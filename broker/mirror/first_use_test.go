package mirror_test

import (
	"testing"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/broker/protocol/mirrorapi"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestTopicsAreCreatedOnFirstUseWhereTheyAreWritten(t *testing.T) {
	r := newMirrorPair(t)
	r.start(mirrorapi.Start{Forward: new(true)})
	c := testcluster.Client(t, r.here, kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(100*time.Millisecond))
	must.OK(t, c.ProduceSync(testcluster.Context(t), &kgo.Record{Topic: "before"}).FirstErr())
	r.awaitEqual("before", 0)
	r.do(mirrorapi.Request{Promote: &mirrorapi.Promote{}})
	eventually.True(t, "a first use after the switch", func() bool {
		req := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("after")}}}
		return testcluster.Ask(t, c, req).Topics[0].ErrorCode == errcode.None
	})
	if r.source.Meta.Image().Topic("after") != nil {
		t.Error("a topic was created at the source after the switch")
	}
}
