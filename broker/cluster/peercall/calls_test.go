package peercall

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"

	"millrace/internal/testkit/testcalls"
	"millrace/raft/calls"
)

// Method 33 of the cluster port carries batches. Package route checks the messages in them.
func TestCallsOfReleases(t *testing.T) {
	var running []func(context.Context)
	c := New(Options{
		Go: func(f func(context.Context)) { running = append(running, f) },
		Call: func(ctx context.Context, _ int32, body []byte) ([]byte, error) {
			request := testcalls.Sent(t, calls.Coordinators.Number, "request-batch", body)
			response, err := Serve(ctx, request, func(q []byte, done func([]byte)) { done(bytes.ToUpper(q)) })
			return testcalls.Sent(t, calls.Coordinators.Number, "response-batch", response), err
		},
	})
	var got []string
	for _, q := range []string{"first", strings.Repeat("x", 130)} {
		c.Ask(2, []byte(q), func(response []byte, _ error) { got = append(got, string(response)) })
	}
	running[0](t.Context())
	if !slices.Equal(got, []string{"FIRST", strings.Repeat("X", 130)}) {
		t.Errorf("the responses are %q", got)
	}
}
