package e2e

import (
	"strings"
	"testing"

	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Java's clients replace the bytes of an id that are not UTF-8, and send the result back.
func TestIDsInLatin1WorkWithJavasTools(t *testing.T) {
	const latin, replaced = "K\xf6ln", "K\uFFFDln"
	b, _ := testcluster.StartBroker(t, t.TempDir())
	c := testcluster.Client(t, b, kgo.ClientID(latin))
	testcluster.CreateTopic(t, c, "orders", 1)
	testcluster.CommitOffset(t, c, latin, "orders", 0, 7)
	admin, ctx := kadm.NewClient(c), testcluster.Context(t)

	if listed, err := admin.ListGroups(ctx); err != nil || strings.Join(listed.Groups(), " ") != replaced {
		t.Errorf("listed %q, %v", listed.Groups(), err)
	}
	if described, err := admin.DescribeGroups(ctx, replaced); err != nil || described[replaced].State != "Empty" {
		t.Errorf("described %+v, %v", described, err)
	}
	testcluster.CommitOffset(t, c, replaced, "orders", 0, 9)
	for _, id := range []string{latin, replaced} {
		if offsets, err := admin.FetchOffsets(ctx, id); err != nil || offsets["orders"][0].At != 9 {
			t.Errorf("%q has the offsets %+v, %v", id, offsets, err)
		}
	}
	if deleted, err := admin.DeleteGroup(ctx, replaced); err != nil || deleted.Err != nil {
		t.Errorf("deleted %+v, %v", deleted, err)
	}

	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.SessionTimeoutMillis, join.ProtocolType = "g", 6000, "consumer"
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	if joined, err := join.RequestWith(ctx, c); err != nil || !strings.HasPrefix(joined.MemberID, replaced+"-") {
		t.Errorf("joined %+v, %v", joined, err)
	}

	testcluster.WriteTransaction(t, testcluster.TransactionalClient(t, b, latin), "orders", "v", true)
	if described, err := admin.DescribeTransactions(ctx, replaced); err != nil || described[replaced].Err != nil || described[replaced].State == "" {
		t.Errorf("the transaction is %+v, %v", described, err)
	}
}
