//go:build broken

package admission

import (
	"strings"
	"testing"

	"millrace/engine/disabledrules"
)

func TestAnyDiskNoticesAGuessedLatency(t *testing.T) {
	disabledrules.Disable(t, &disabledrules.LatencyIsGuessed)
	for _, c := range sample() {
		if faults := strings.Join(c.faults(t), "; "); strings.Contains(faults, "of the disk is used") {
			t.Logf("%v: %s", c, faults)
			return
		}
	}
	t.Fatal("nothing was noticed")
}
