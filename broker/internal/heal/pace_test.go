package heal

import (
	"testing"
	"time"
)

func TestPassOverTwentyTerabytesKeepsItsWeek(t *testing.T) {
	const stored, worked = 20_000_000_000_000, 30 * time.Millisecond // a step on a spinning disk
	step := worked + restAfter(stepBytes, worked, scrubRate(stored, 0), true)
	if pass := stored / stepBytes * step; pass > passEvery || pass < 5*24*time.Hour {
		t.Errorf("a pass takes %v", pass)
	}
}

func TestCopyYieldsOnlyToProducers(t *testing.T) {
	for _, c := range []struct {
		worked, rest time.Duration
		busy         bool
	}{{time.Millisecond, 0, false}, {time.Millisecond, 3 * time.Millisecond, true}, {600 * time.Millisecond, 400 * time.Millisecond, true}} {
		if got := restAfter(32<<20, c.worked, 0, c.busy); got != c.rest {
			t.Errorf("%+v: the rest is %v", c, got)
		}
	}
}
