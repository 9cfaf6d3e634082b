package coordinatorapi_test

import (
	"slices"
	"strings"
	"testing"

	"millrace/broker/protocol/errcode"
	"millrace/internal/testkit/testcluster"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestListTransactionsAppliesAPatternOfLimitedSize(t *testing.T) {
	t.Parallel()
	b, _ := testcluster.StartBroker(t, t.TempDir())
	testcluster.CreateTopic(t, testcluster.Client(t, b), "t", 1)
	for _, id := range []string{"job-1", "job-2", "my-job-3"} {
		testcluster.WriteTransaction(t, testcluster.TransactionalClient(t, b, id), "t", "v", true)
	}
	a := testcluster.CallerOf(t, b)
	for text, want := range map[string][]string{
		"":                                  {"job-1", "job-2", "my-job-3"},
		"job-.*|none":                       {"job-1", "job-2"},
		"a)|(b":                             nil,
		strings.Repeat("[a-z]{1,1000}", 26): nil,
	} {
		req := kmsg.NewPtrListTransactionsRequest()
		req.Version, req.TransactionalIDPattern = 2, &text
		resp := a.Call(req).(*kmsg.ListTransactionsResponse)
		var got []string
		for _, s := range resp.TransactionStates {
			got = append(got, s.TransactionalID)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) || (resp.ErrorCode == errcode.InvalidRegularExpression) != (want == nil) {
			t.Errorf("%.20s: %v with code %d, want %v", text, got, resp.ErrorCode, want)
		}
	}
}
