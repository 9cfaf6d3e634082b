//go:build broken

package sim

import (
	"testing"

	"millrace/internal/disabledrules"
)

// The plans that make the trouble of a control frequent.
func losing(p *mirrorPlan)     { p.unclean, p.retention = true, false }
func reliable(p *mirrorPlan)   { p.unclean, p.retention, p.forced = false, false, false }
func forcing(p *mirrorPlan)    { p.unclean, p.forced = false, true }
func straggling(p *mirrorPlan) { reliable(p); p.stragglers, p.crashes = 2, 0 }

// TestSimulationNoticesEveryMissingRuleOfMirrors leaves out one rule at a time. The seed that noticed it when it was written is tried
// first, then others.
func TestSimulationNoticesEveryMissingRuleOfMirrors(t *testing.T) {
	for _, c := range []struct {
		name  string
		rule  *bool
		seed  uint64
		shape func(*mirrorPlan)
	}{
		{"note of another leader's epoch", &disabledrules.AnyNote, 15, losing},
		{"no comparison of the logs after an election", &disabledrules.NoEpochCheck, 3, losing},
		{"loss by the source's high watermark", &disabledrules.LossByHighWatermark, 2, reliable},
		{"fetch beyond the copy is out of range", &disabledrules.RefuseBeyondEnd, 0, reliable},
		{"empty response taken for a hole", &disabledrules.EmptyIsHole, 2, reliable},
		{"switch of a partition with a hole that is not verified", &disabledrules.AnyHole, 13, reliable},
		{"hole that a new leader forgets", &disabledrules.ForgetHoles, 116, reliable},
		{"producer id from before the mirror", &disabledrules.AnyProducerID, 2, reliable},
		{"forwarded batch acknowledged before its copy", &disabledrules.AckBeforeCopy, 1, forcing},
		{"member that does not wait for the source", &disabledrules.NoWaitForSource, 0, reliable},
		{"copy that replaces a commit", &disabledrules.CopyOverwritesCommits, 2, reliable},
		{"offset beyond the switch", &disabledrules.UnlimitedOffsets, 2, reliable},
		{"switch at the source's high watermark", &disabledrules.SwitchAtHighWatermark, 7, reliable},
		{"switch offset noted before it is committed", &disabledrules.SwitchBeforeCommit, 1, straggling},
		{"planned switch within a transaction", &disabledrules.SwitchInTransaction, 2, straggling},
		{"forced switch that reuses offsets", &disabledrules.ReuseLostOffsets, 0, forcing},
		{"transaction left open by a forced switch", &disabledrules.KeepOpenTransactions, 0, forcing},
	} {
		t.Run(c.name, func(t *testing.T) {
			disabledrules.Disable(t, c.rule)
			for n := range uint64(*controlSeeds) {
				seed := n
				if n == 0 {
					seed = c.seed
				}
				o, _ := simulateMirror(seed, false, c.shape)
				if !isLoss(o.fault) {
					continue
				}
				*c.rule = false
				if whole, _ := simulateMirror(seed, false, c.shape); whole.fault != "" {
					t.Fatalf("seed %d fails with the rule too: %s", seed, firstLine(whole.fault))
				}
				t.Logf("seed %d: %s", seed, firstLine(o.fault))
				return
			}
			t.Fatal("nothing was noticed")
		})
	}
}
