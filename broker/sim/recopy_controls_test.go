//go:build broken

package sim

import (
	"strings"
	"testing"

	"millrace/internal/disabledrules"
)

// TestSimulationNoticesACopyThatIsGivenUpTooEarly leaves out the rules that version 0.7.0 lacked. Every way to empty a log must show that.
func TestSimulationNoticesACopyThatIsGivenUpTooEarly(t *testing.T) {
	emptied := []string{"gaps from before an unclean election", "missed deletions", "healing"}
	for name, c := range map[string]struct {
		rule  *bool
		fault string
		paths []string
	}{
		"log emptied at once":  {&disabledrules.EmptyAtOnce, "while it may be elected", emptied},
		"partial copy elected": {&disabledrules.ElectPartialCopy, "records that it had, although", append(emptied, "an empty disk", "an empty disk of a tiered topic")},
	} {
		for _, path := range c.paths {
			t.Run(name+" after "+path, func(t *testing.T) {
				disabledrules.Disable(t, c.rule)
				for seed := range recopyStories {
					if recopyOf(seed).path.name != path {
						continue
					}
					if story, o := tellRecopy(seed); strings.Contains(o.fault, c.fault) {
						t.Logf("%s: %s", story, firstLine(o.fault))
						return
					}
				}
				t.Fatal("nothing was noticed")
			})
		}
	}
}

func TestSimulationNoticesAnUnverifiedLeader(t *testing.T) {
	disabledrules.Disable(t, &disabledrules.EmptyUnverified)
	if o := keepUnverified(); !strings.Contains(o.fault, "the only intact copy") {
		t.Errorf("nothing was noticed: %s", o.fault)
	}
}
