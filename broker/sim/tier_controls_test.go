//go:build broken

package sim

import (
	"strings"
	"testing"

	"millrace/internal/disabledrules"
)

// TestSimulationNoticesEveryMissingRuleOfTiers is TestSimulationNoticesEveryMissingRule for tiered storage.
func TestSimulationNoticesEveryMissingRuleOfTiers(t *testing.T) {
	for _, c := range []struct {
		name string
		rule *bool
		seed uint64
		run  scenario
	}{
		{"upload of an open transaction", &disabledrules.UploadUnstable, 3, shaped(tieredTransactions)},
		{"object that is not read back", &disabledrules.NoReadBack, 1, shaped(tiered)},
		{"commit without compare-and-set", &disabledrules.AnyTierCommit, 3, shaped(tiered)},
		{"local copy dropped before its upload", &disabledrules.DropBeforeUpload, 1, shaped(tiered)},
		{"follower without the producers of a seed", &disabledrules.RestartWithoutSeed, 1, shaped(tiered)},
		{"leader that disagrees with the store", &disabledrules.LogWins, 2, shaped(lossy)},
		{"local start of a run that has ended", &disabledrules.KeepEndedRun, 3, shaped(switched)},
		{"sweep above the store's end", &disabledrules.SweepAboveEnd, 2, shaped(tiered)},
		{"marks of another cluster ignored", &disabledrules.IgnoreMarks, 1, cloned},
		{"no stop when the metadata has gone back", &disabledrules.IgnoreStop, 17, shaped(rewound)},
		{"leader after a recovery that ignores newer objects", &disabledrules.LeadAfterRecovery, 2, recovered},
		{"local start that passes a read", &disabledrules.NoLocalRecheck, 4, shaped(tieredTransactions)},
	} {
		t.Run(c.name, func(t *testing.T) {
			disabledrules.Disable(t, c.rule)
			for n := range uint64(*controlSeeds) {
				seed := n
				if n == 0 {
					seed = c.seed
				}
				if o := c.run(seed, false); isLoss(o.fault) {
					t.Logf("seed %d: %s", seed, firstLine(o.fault))
					return
				}
			}
			t.Fatal("nothing was noticed")
		})
	}
}

// TestStoriesOfTieredStorageNeedTheirRules tells each of tierStories without the rule that it is for.
func TestStoriesOfTieredStorageNeedTheirRules(t *testing.T) {
	for story, c := range map[string]struct {
		rule  *bool
		fault string
	}{
		"a leader uploads again what the next one has dropped":      {&disabledrules.NoEarlierChain, "neither local nor in the store"},
		"a copy deletes the marks that it shares with the original": {&disabledrules.SilentWithoutMarks, "writes no marks"},
	} {
		t.Run(story, func(t *testing.T) {
			disabledrules.Disable(t, c.rule)
			if fault := tierStories[story]().fault; !strings.Contains(fault, c.fault) {
				t.Errorf("nothing was noticed: %q", fault)
			}
		})
	}
}
