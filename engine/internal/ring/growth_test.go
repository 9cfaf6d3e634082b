package ring

import (
	"testing"
	"time"
)

func TestCacheGrowsSlowlyUntilConsumersMissIt(t *testing.T) {
	t.Parallel()
	const slab, takes = 4 << 20, 8 * time.Millisecond
	g, now := Growth{limit: 100 * slab}, time.Unix(1000, 0)
	// inARow returns how many slabs the cache may add without a rest.
	inARow := func(fromFiles uint64) (n int) {
		for ; g.Due(now, fromFiles); n++ {
			g.Grew(slab, now, now.Add(takes))
			now = now.Add(takes)
		}
		return n
	}
	for _, step := range []struct {
		name      string
		wait      time.Duration
		fromFiles uint64
		want      int
	}{
		{"at the start", 0, 0, 1},
		{"during the rest", growRest*takes - 1, 0, 0},
		{"after the rest", 1, 0, 1},
		{"after a miss", 0, 10 * slab, 20},
		{"without a further miss", 0, 10 * slab, 0},
		{"after a read of more than the cache holds", 0, 1000 * slab, 100},
		{"after the clock was set back", -time.Hour, 1000 * slab, 1},
	} {
		now = now.Add(step.wait)
		if got := inARow(step.fromFiles); got != step.want {
			t.Errorf("%s the cache adds %d slabs, want %d", step.name, got, step.want)
		}
	}
}
