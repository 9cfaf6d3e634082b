//go:build broken

package sim

import (
	"strings"
	"testing"

	"millrace/engine/disabledrules"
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
		{"gap behind a refused batch", &disabledrules.GapAfterRefusal, shaped(passing), "three", 9},
		{"graceful stop of the only replica", &disabledrules.GapAfterRefusal, stopOnlyReplica, "one", 3},
		{"gap behind a truncated batch", &disabledrules.GapAfterTruncation, shaped(reelecting), "three", 50},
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
