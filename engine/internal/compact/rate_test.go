package compact

import (
	"testing"
	"time"
)

// TestWorkersShareTheirRate: what one does not use is the other's, and nobody saves anything for later.
func TestWorkersShareTheirRate(t *testing.T) {
	c := New(Options{Limits: func() Limits { return Limits{Threads: 1, BytesPerSecond: 1000} }})
	one, other := c.NewWorker(nil), c.NewWorker(nil)
	now := time.Unix(1_700_000_000, 0)
	for i, step := range []struct {
		work  time.Duration
		bytes int
		want  time.Duration
	}{
		{100 * time.Millisecond, 1000, 900 * time.Millisecond},
		{100 * time.Millisecond, 1000, 900 * time.Millisecond},
		{30 * time.Millisecond, 1, 0},
		{5 * time.Second, 1, 0},
		{0, 1000, time.Second},
		{0, 1_000_000, restMax},
	} {
		one.rested, one.bytes = now, step.bytes
		now = now.Add(step.work)
		if got := one.rest(now); got != step.want {
			t.Errorf("step %d: rests %v, want %v", i, got, step.want)
		}
		now = now.Add(step.want)
	}
	for i, c := range []*Worker{one, other, one} {
		c.rested, c.bytes = now, 1000
		if got, want := c.rest(now), time.Duration(i+1)*time.Second; got != want {
			t.Errorf("worker %d rests %v, want %v", i, got, want)
		}
	}
}
