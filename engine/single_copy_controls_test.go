//go:build broken

package engine

import (
	"testing"

	"millrace/internal/disabledrules"
)

func TestMissingRulesOfASingleCopyAreNoticed(t *testing.T) {
	for name, c := range map[string]struct {
		rule  *bool
		fails func(t *testing.T) bool
	}{
		"CheckpointCopyLags":  {&disabledrules.CheckpointCopyLags, func(t *testing.T) bool { return startsFromTheCopy(t, "remove", false) != nil }},
		"StaleCopyTrusted":    {&disabledrules.StaleCopyTrusted, opensFromStaleCopy},
		"RewriteUnchecked":    {&disabledrules.RewriteUnchecked, func(t *testing.T) bool { return rewriteOverDamage(t) != nil }},
		"SkippedRecordsFreed": {&disabledrules.SkippedRecordsFreed, func(t *testing.T) bool { return losesIntactBatches(t, "flip", 1) }},
		"WALUseUnrecorded":    {&disabledrules.WALUseUnrecorded, func(t *testing.T) bool { return !noticesLostEndOfWAL(t, "remove") }},
	} {
		t.Run(name, func(t *testing.T) {
			if disabledrules.Disable(t, c.rule); !c.fails(t) {
				t.Error("nothing was noticed")
			}
		})
	}
}
