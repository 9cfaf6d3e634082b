package stopturn_test

import (
	"context"
	"log/slog"
	"testing"

	"millrace/broker/cluster/stopturn"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testcalls"
	"millrace/internal/testkit/testcluster"
	"millrace/raft/calls"
	"millrace/raft/transport"
)

func TestCallsOfReleases(t *testing.T) {
	f, ctx := testcluster.StartThree(t), testcluster.Context(t)
	f.Agree(1, 2, 3)
	asking, stopping := f.Broker(1).Meta, f.Broker(2).Meta
	stopturn.Await(ctx, stopping, 2, slog.New(slog.DiscardHandler))
	to, _ := asking.Target(2)
	testcalls.Sent(t, calls.StopIntent.Number, "response-going", must.Get(asking.Port().Call(ctx, to, calls.StopIntent.Number, nil)))
	eventually.True(t, "node 2 counts as going", func() bool { return stopturn.IntentOf(ctx, asking, 2) == stopturn.Going })

	waiting := testcalls.Sent(t, calls.StopIntent.Number, "response-waiting", []byte{byte(stopturn.Waiting)})
	stopping.Port().Serve(calls.StopIntent.Number, func(context.Context, transport.Identity, []byte) ([]byte, error) { return waiting, nil })
	eventually.True(t, "node 2 counts as waiting", func() bool { return stopturn.IntentOf(ctx, asking, 2) == stopturn.Waiting })
}
