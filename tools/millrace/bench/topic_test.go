package bench

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"millrace/internal/testkit/must"
)

func TestTheReportNamesNodesThatAreNotInSync(t *testing.T) {
	c := broker(t)
	c.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		resp.Brokers = []kmsg.MetadataResponseBroker{{NodeID: 0, Host: "127.0.0.1", Port: int32(netip.MustParseAddrPort(c.ListenAddrs()[0]).Port())}}
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: []kmsg.MetadataResponseTopicPartition{
			{Partition: 0, Replicas: []int32{0, 2, 1}, ISR: []int32{0, 1}}, {Partition: 1, Replicas: []int32{2, 0, 1}, ISR: []int32{0}},
		}}}
		return resp, nil, true
	})
	client := must.Get(kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...)))
	defer client.Close()
	found := must.Get(lookUp(t.Context(), kadm.NewClient(client), "t"))
	var text strings.Builder
	must.OK(t, (&Report{OutOfSync: found.outOfSync}).WriteText(&text))
	if !slices.Equal(found.outOfSync, []int32{1, 2}) || !strings.Contains(text.String(), "FEWER COPIES: node 2 was not in sync") {
		t.Errorf("the nodes %v are out of sync, and the report is:\n%s", found.outOfSync, &text)
	}
}
