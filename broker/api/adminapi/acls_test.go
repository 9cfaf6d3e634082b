package adminapi_test

import (
	"fmt"
	"strings"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/broker/security/acl"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka takes 10,000 ACLs in a request. With the subjects of certificates as principals they exceed one metadata command.
func TestMoreACLsThanOneCommandHolds(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir(), testcluster.Authorized(t, "super.users", "User:ANONYMOUS"))
	a := testcluster.CallerOf(t, b)
	const n = 1500
	create := &kmsg.CreateACLsRequest{Version: 3}
	for i := range n {
		create.Creations = append(create.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: acl.Topic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: fmt.Sprint("User:", strings.Repeat("x", 1000), i), Host: "*", Operation: acl.Read, PermissionType: kmsg.ACLPermissionType(2 + i%2),
		})
	}
	for _, r := range a.Call(create).(*kmsg.CreateACLsResponse).Results {
		if r.ErrorCode != errcode.None {
			t.Fatal(*r.ErrorMessage)
		}
	}
	all := kmsg.DeleteACLsRequestFilter{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1} // ANY
	r := a.Call(&kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{all}}).(*kmsg.DeleteACLsResponse).Results[0]
	if left := len(b.Meta.Image().SortedACLs()); r.ErrorCode != errcode.None || len(r.MatchingACLs) != n || left > 0 {
		t.Errorf("code %d, %d ACLs deleted, %d left", r.ErrorCode, len(r.MatchingACLs), left)
	}
	create.Creations = create.Creations[:1]
	create.Creations[0].Principal += strings.Repeat("x", 100)
	if r := a.Call(create).(*kmsg.CreateACLsResponse).Results[0]; r.ErrorMessage == nil || !strings.Contains(*r.ErrorMessage, "at most 1024 bytes") {
		t.Errorf("a principal above the limit: %+v", r)
	}
}
