package peercall

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"

	"millrace/tools/testkit/testcalls"
)

// Method 33 of the cluster port carries batches. Package route checks the messages in them.
func TestCallsOfReleases(t *testing.T) {
	var calls []func(context.Context)
	c := New(Options{
		Go: func(f func(context.Context)) { calls = append(calls, f) },
		Call: func(ctx context.Context, _ int32, body []byte) ([]byte, error) {
			response, err := Serve(ctx, testcalls.Sent(t, 33, "request-batch", body), func(q []byte, done func([]byte)) { done(bytes.ToUpper(q)) })
			return testcalls.Sent(t, 33, "response-batch", response), err
		},
	})
	var got []string
	for _, q := range []string{"first", strings.Repeat("x", 130)} {
		c.Ask(2, []byte(q), func(response []byte, _ error) { got = append(got, string(response)) })
	}
	calls[0](t.Context())
	if !slices.Equal(got, []string{"FIRST", strings.Repeat("X", 130)}) {
		t.Errorf("the responses are %q", got)
	}
}
