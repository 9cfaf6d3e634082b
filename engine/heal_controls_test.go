//go:build broken

package engine

import (
	"testing"

	"millrace/internal/disabledrules"
)

func TestHealingNoticesMissingRules(t *testing.T) {
	spreads := func(at int64, bit int) func(*testing.T) bool {
		return func(t *testing.T) bool {
			r := newHealRig(t, healBatches())
			r.flip(13, at, bit)
			return r.spread(1) != nil
		}
	}
	for name, c := range map[string]struct {
		rule  *bool
		harms func(*testing.T) bool
	}{
		"a wrong offset is copied":     {&disabledrules.TrustHeaders, spreads(7, 6)},
		"a wrong epoch is copied":      {&disabledrules.TrustHeaders, spreads(15, 0)},
		"a diverged log is a source":   {&disabledrules.SpliceAnyEpoch, func(t *testing.T) bool { return healFromDiverged(t) == nil }},
		"a hole replaces a lost batch": {&disabledrules.SpliceAnyCopy, func(t *testing.T) bool { return healFromCompacted(t) == nil }},
	} {
		t.Run(name, func(t *testing.T) {
			disabledrules.Disable(t, c.rule)
			if !c.harms(t) {
				t.Error("nothing was noticed")
			}
		})
	}
}
