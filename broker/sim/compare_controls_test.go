//go:build broken

package sim

import (
	"testing"

	"millrace/engine/disabledrules"
)

// TestSimulationNoticesAnUncomparedLeader: without the comparison, a disk that has lost its last writes costs acknowledged records.
func TestSimulationNoticesAnUncomparedLeader(t *testing.T) {
	disabledrules.Disable(t, &disabledrules.LeadUncompared)
	for seed := range uint64(*controlSeeds) {
		if o := simulate(seed, false, forgetful); isLoss(o.fault) {
			t.Logf("seed %d: %s", seed, firstLine(o.fault))
			return
		}
	}
	t.Fatal("nothing was noticed")
}
