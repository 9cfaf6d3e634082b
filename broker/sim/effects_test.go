package sim

import (
	"testing"

	"millrace/internal/testkit/testseed"
)

func TestClusterEffects(t *testing.T) {
	testseed.CompareEffects(t, 200, func(seed uint64) uint64 {
		o := simulate(seed, false, crowded(seed))
		if o.fault != "" {
			t.Error(o.fault)
		}
		return o.effect
	})
}
