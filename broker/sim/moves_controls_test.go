//go:build broken

package sim

import (
	"regexp"
	"testing"

	"millrace/internal/disabledrules"
)

func TestSimulationNoticesEveryMissingRuleOfMoves(t *testing.T) {
	const endless = "does not end|replicas in sync instead|were needed"
	for _, c := range []struct {
		episode string
		rule    *bool
		fault   string
	}{
		{"long copy of uploaded segments", &disabledrules.ProgressByLowestLag, "were needed"},
		{"mirror above the ceiling", &disabledrules.MirrorsUncounted, endless},
		{"forgotten throttle", &disabledrules.MovesObeyThrottles, endless},
		{"records during pauses", &disabledrules.ProgressByLowestLag, endless},
		{"rack that returns as the controller", &disabledrules.RacksStayLost, "2 racks instead of 3"},
		{"reassignment that loses two nodes", &disabledrules.RepairOwnsReassignment, "2 replicas in sync instead of 3"},
		{"live node that gets no records", &disabledrules.StalledReplicasStay, "2 replicas in sync instead of 3"},
	} {
		t.Run(c.episode, func(t *testing.T) {
			disabledrules.Disable(t, c.rule)
			for seed := uint64(1); seed <= 5; seed++ {
				o, _ := simulateMoves(seed, false, episodes[c.episode])
				if t.Logf("seed %d: %s", seed, firstLine(o.fault)); regexp.MustCompile(c.fault).MatchString(o.fault) {
					return
				}
			}
			t.Fatal("nothing was noticed")
		})
	}
}
