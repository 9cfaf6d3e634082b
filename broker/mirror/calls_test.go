package mirror

import (
	"slices"
	"testing"

	"millrace/internal/testkit/testcalls"
)

func TestCallsOfReleases(t *testing.T) {
	testcalls.Method(t, method)
	if steps := []step{stepPartitions, stepReport, stepCheck, stepFinish}; !slices.Equal(steps, []step{0, 1, 2, 3}) {
		t.Errorf("the steps are sent as %v, and releases number them from 0", steps)
	}
}
