//go:build broken

package heal_test

import (
	"testing"

	"millrace/internal/disabledrules"
)

func TestMissingRulesOfHealingAreNoticed(t *testing.T) {
	for _, c := range []struct {
		name string
		rule *bool
		run  func(*testing.T) error
	}{
		{"known damage is sent", &disabledrules.ServeKnownDamage, readAroundDamage},
		{"the lead goes to a damaged replica", &disabledrules.HandOverBlindly, damageAll},
		{"rebuild from a leader that is not verified", &disabledrules.RebuildUnverified, rebuildUnderDamagedLeader},
	} {
		t.Run(c.name, func(t *testing.T) {
			if disabledrules.Disable(t, c.rule); c.run(t) == nil {
				t.Error("nothing was noticed")
			}
		})
	}
}
