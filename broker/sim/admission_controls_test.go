//go:build broken

package sim

import (
	"strings"
	"testing"

	"millrace/internal/disabledrules"
)

func TestSimulationNoticesTurnsThatNeverEnd(t *testing.T) {
	disabledrules.Disable(t, &disabledrules.TurnsNeverEnd)
	for seed := range uint64(*controlSeeds) {
		if o := simulate(seed, false, bulky); strings.Contains(o.fault, "turns are left") {
			t.Logf("seed %d: %s", seed, firstLine(o.fault))
			return
		}
	}
	t.Fatal("nothing was noticed")
}
