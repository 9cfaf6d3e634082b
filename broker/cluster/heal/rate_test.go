package heal

import (
	"testing"
	"time"
)

func TestPassOverTwentyTerabytesKeepsItsWeek(t *testing.T) {
	const stored, worked = 20_000_000_000_000, 30 * time.Millisecond // a step on a spinning disk
	step := worked + restAfter(stepBytes, worked, scrubRate(stored, 0))
	if pass := stored / stepBytes * step; pass > passEvery || pass < 5*24*time.Hour {
		t.Errorf("a pass takes %v", pass)
	}
}
