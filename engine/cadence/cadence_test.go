package cadence

import (
	"testing"
	"time"
)

func TestWaitsEndTogetherAndNeverLater(t *testing.T) {
	for now := -3 * step; now < 3*step; now += time.Millisecond {
		for _, d := range []time.Duration{step, 70 * time.Millisecond, 300 * time.Millisecond, time.Hour} {
			if wait := shortened(now, d); (now+wait)%step != 0 || wait > d || wait <= d-step {
				t.Fatalf("at %v, a wait of %v takes %v", now, d, wait)
			}
		}
		if wait := shortened(now, step-1); wait != step-1 {
			t.Fatalf("at %v, a short wait takes %v", now, wait)
		}
	}
}
