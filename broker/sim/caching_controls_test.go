//go:build broken

package sim

import (
	"testing"

	"millrace/internal/disabledrules"
)

func TestSimulationNoticesEveryMissingRuleOfWriteCaching(t *testing.T) {
	for story, rule := range map[string]*bool{
		"all replicas crash, and the one with the shortest log returns first": &disabledrules.DoubtForgotten,
		"the last copy is flushed first":                                      &disabledrules.LastCopyCached,
		"a move ends only with a flushed copy":                                &disabledrules.JoinFromMemory,
	} {
		t.Run(story, func(t *testing.T) {
			disabledrules.Disable(t, rule)
			fault := cachingStories[story]()
			if !isLoss(fault) {
				t.Fatalf("nothing was noticed: %q", fault)
			}
			t.Log(firstLine(fault))
		})
	}
}
