package ring

import "time"

const (
	// growRest is how many times longer the cache waits for its next slab than the last one has taken.
	growRest = 50
	// growPerMiss is how many bytes the cache may add without a rest for each byte that consumers have read from files. More than
	// one lets it hold the same backlog next time, with its index and some more.
	growPerMiss = 2
)

// Growth decides when the cache of a shard may add a slab. A virtual machine may need 2 ms to fault in a MiB, which at the rate of fast
// producers would cost them a fifth. So the cache grows with a small share of a core until consumers have missed it, and then as fast
// as records arrive. It is not safe for concurrent use.
type Growth struct {
	limit int64     // of the cache
	last  time.Time // when the cache last got a slab
	rest  time.Duration
	read  uint64 // bytes that consumers had read from files at the last call of Due
	owed  int64  // bytes that need no rest
}

// NewGrowth returns the Growth of an empty cache that may have limit bytes.
func NewGrowth(limit int64) Growth { return Growth{limit: limit} }

// Due reports whether the cache may grow now. fromFiles is what consumers have read from files since the start.
func (g *Growth) Due(now time.Time, fromFiles uint64) bool {
	g.owed, g.read = min(g.owed+growPerMiss*int64(fromFiles-g.read), g.limit), fromFiles
	return g.owed > 0 || now.Sub(g.last).Abs() >= g.rest
}

// Grew records a new slab, and when the work for it began and ended.
func (g *Growth) Grew(bytes int, began, ended time.Time) {
	g.owed = max(g.owed-int64(bytes), 0)
	g.last, g.rest = ended, growRest*min(ended.Sub(began).Abs(), SpareLook)
}
