package mirror

import (
	"context"
	"slices"
	"testing"

	"millrace/tools/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.Gob(t, method, encode, func(ctx context.Context, c call) (reply, error) { return new(Service).respond(ctx, c), nil })
	if steps := []step{stepPartitions, stepReport, stepCheck, stepFinish}; !slices.Equal(steps, []step{0, 1, 2, 3}) {
		t.Errorf("the steps are sent as %v, and releases number them from 0", steps)
	}
}
