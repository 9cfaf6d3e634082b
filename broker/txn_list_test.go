package broker

import (
	"slices"
	"strings"
	"testing"

	"millrace/broker/errcode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestListTransactionsAppliesAPatternOfLimitedSize(t *testing.T) {
	if lookup(int16(kmsg.ListTransactions)).blocking == nil {
		t.Error("the pattern is compiled on an event loop")
	}
	b, _ := startBroker(t, t.TempDir())
	mustCreate(t, client(t, b), "t", 1)
	for _, id := range []string{"job-1", "job-2", "my-job-3"} {
		write(t, transactional(t, b, id), "t", "v", true)
	}
	a := &apiCaller{t: t, b: b, conn: dialRaw(t, b)}
	for text, want := range map[string][]string{
		"":                                  {"job-1", "job-2", "my-job-3"},
		"job-.*|none":                       {"job-1", "job-2"},
		"a)|(b":                             nil,
		strings.Repeat("[a-z]{1,1000}", 10): nil,
	} {
		req := kmsg.NewPtrListTransactionsRequest()
		req.Version, req.TransactionalIDPattern = 2, &text
		resp := a.call(req).(*kmsg.ListTransactionsResponse)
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
