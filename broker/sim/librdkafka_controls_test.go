//go:build broken

package sim

import (
	"strings"
	"testing"

	"millrace/internal/disabledrules"
)

// TestSimulationNoticesTheDuplicatesOfLibrdkafka reports gaps that the producer would have closed. The search begins with the
// seed that found the duplicate when the case was written.
func TestSimulationNoticesTheDuplicatesOfLibrdkafka(t *testing.T) {
	shaped := func(shape func(*plan)) func(uint64) outcome {
		return func(seed uint64) outcome { return simulate(seed, false, shape) }
	}
	for _, c := range []struct {
		name  string
		rule  *bool
		run   func(seed uint64) outcome
		topic string
		seed  uint64
	}{
		{"gap behind a refused batch", &disabledrules.GapAfterRefusal, shaped(passing), "three", 62},
		{"graceful stop of the only replica", &disabledrules.GapAfterRefusal, stopOnlyReplica, "one", 20},
		{"gap behind a truncated batch", &disabledrules.GapAfterTruncation, shaped(reelecting), "three", 131},
	} {
		t.Run(c.name, func(t *testing.T) {
			disabledrules.Disable(t, c.rule)
			for n := range uint64(*controlSeeds) {
				if fault := firstLine(c.run(c.seed + n).fault); strings.Contains(fault, "is there twice") && strings.Contains(fault, c.topic) {
					t.Logf("seed %d: %s", c.seed+n, fault)
					return
				}
			}
			t.Fatal("nothing was noticed")
		})
	}
}

// TestSimulationNoticesABatchThatOvertakes lets a producer's second batch reach a new partition before its first one.
func TestSimulationNoticesABatchThatOvertakes(t *testing.T) {
	for _, c := range []struct {
		name string
		rule *bool
		seed uint64
	}{
		{"the first batch was refused", &disabledrules.OvertakeRefused, 9},
		{"the first batch is parked", &disabledrules.PassParked, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			disabledrules.Disable(t, c.rule)
			for seed := c.seed; seed < c.seed+uint64(*controlSeeds); seed++ {
				fault := firstLine(simulate(seed, false, growing).fault)
				if !strings.Contains(fault, "was overtaken") && !strings.Contains(fault, "is out of order") {
					continue
				}
				*c.rule = false
				if whole := simulate(seed, false, growing); whole.fault != "" {
					t.Fatalf("seed %d fails with the rule too: %s", seed, firstLine(whole.fault))
				}
				t.Logf("seed %d: %s", seed, fault)
				return
			}
			t.Fatal("nothing was noticed")
		})
	}
}
