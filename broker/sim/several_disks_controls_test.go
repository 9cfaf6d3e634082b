//go:build broken

package sim

import (
	"testing"

	"millrace/internal/disabledrules"
)

// TestSimulationNoticesEveryMissingRuleOfSeveralDisks tells each story of diskStories without the rule that it needs.
func TestSimulationNoticesEveryMissingRuleOfSeveralDisks(t *testing.T) {
	for _, c := range []struct {
		name  string
		rule  *bool
		story string
	}{
		{"log served before its entry", &disabledrules.ServeBeforeEntry, "a mount is missing"},
		{"missing replica created elsewhere", &disabledrules.MissingBeginsEmpty, "a mount is missing"},
		{"offline replica keeps its roles", &disabledrules.OfflineKeepsRoles, "a disk fails"},
		{"absent disk trusted after a power cut", &disabledrules.DoubtForgotten, "a disk misses the start after a power cut"},
		{"offline replica not awaited", &disabledrules.OfflineNotAwaited, "the only other replica of lost writes is offline"},
		{"replica of a removed disk stays eligible", &disabledrules.RemovedStaysInSync, "a disk is given up"},
		{"old copy of a disk trusted", &disabledrules.OldCopyTrusted, "a disk is reverted to a snapshot"},
		{"copy ignores a truncation", &disabledrules.CopyIgnoresTruncation, "a log is truncated while it moves"},
		{"switch without the newest records", &disabledrules.SwitchWithoutRest, "a follower switches with uncommitted records"},
		{"switch before the flush", &disabledrules.SwitchBeforeFlush, "the power fails after a switch"},
	} {
		t.Run(c.name, func(t *testing.T) {
			disabledrules.Disable(t, c.rule)
			fault := diskStories[c.story]()
			if !isLoss(fault) {
				t.Fatalf("nothing was noticed: %q", fault)
			}
			t.Log(firstLine(fault))
		})
	}
}
