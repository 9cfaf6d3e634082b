//go:build broken

package sim

import (
	"strings"
	"testing"
	"time"

	"millrace/internal/disabledrules"
)

// TestSimulationNoticesEveryMissingRuleOfOverload runs the slow days with the logic of 0.7.0, and with each of its parts alone.
func TestSimulationNoticesEveryMissingRuleOfOverload(t *testing.T) {
	notices := func(kind, want string, patience time.Duration, rules ...*bool) func(*testing.T) {
		return func(t *testing.T) {
			for _, rule := range rules {
				disabledrules.Disable(t, rule)
			}
			for seed := uint64(1); seed <= 5; seed++ {
				fault := runCalmDay(seed, patience, kind).fault
				if t.Logf("seed %d: %s", seed, firstLine(fault)); strings.Contains(fault, want) {
					return
				}
			}
			t.Fatal("nothing was noticed")
		}
	}
	const patience = 30 * time.Second
	credit, queue := &disabledrules.AppendWithoutCredit, &disabledrules.TimeOutInQueue
	t.Run("a burst on links", notices("one producer floods the links", "goodput", patience, credit, queue))
	t.Run("a burst on a disk", notices("producers flood a follower's disk", "useless move", patience, credit, queue))
	t.Run("no credit", notices("producers flood a follower's disk", "useless move", patience, credit))
	t.Run("timeouts in the queue", notices("eighty producers flood the links", "goodput", patience, queue))
	t.Run("timeouts in an outage", notices("the cluster's network is away", "sent", patience, queue))
	t.Run("a common stall", notices("all disks stall", "useless move", patience, &disabledrules.FenceForCommonStall))
	t.Run("silence in an outage", notices("the cluster's network is away", "useless move", patience, &disabledrules.CountSilenceAlone))
	t.Run("no patience", notices("the cluster's network is away", "sent", 0))
}
