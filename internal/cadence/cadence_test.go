package cadence

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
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

func TestSleepIsExactUnlessItsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, c := range []struct {
			d, endsAt time.Duration
			err       error
		}{{step + 1, step + 1, nil}, {time.Hour, time.Second, context.DeadlineExceeded}, {0, time.Second, context.DeadlineExceeded}} {
			if err := Sleep(ctx, c.d); !errors.Is(err, c.err) || time.Since(began) != c.endsAt {
				t.Fatalf("a sleep of %v ends at %v with %v, want at %v with %v", c.d, time.Since(began), err, c.endsAt, c.err)
			}
		}
	})
}
