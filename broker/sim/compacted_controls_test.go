//go:build broken

package sim

import (
	"testing"

	"millrace/internal/disabledrules"
)

// TestSimulationNoticesACutOfACompactedLog: a log that is only cut lacks keys, or keeps a deleted one.
func TestSimulationNoticesACutOfACompactedLog(t *testing.T) {
	disabledrules.Disable(t, &disabledrules.CutCompacted)
	outcomes := map[string]outcome{"follower": electUncompacted(1)}
	// In the other story of a mirror, its comparison of the keys with the source's would mend the copy.
	const story = "older value counts again"
	outcomes[story] = acceptLossOfCompacted(story, nil)
	for name, o := range outcomes {
		if t.Logf("%s: %s", name, firstLine(o.fault)); !isLoss(o.fault) {
			t.Errorf("%s: nothing was noticed", name)
		}
	}
}
