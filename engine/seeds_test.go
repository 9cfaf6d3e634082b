package engine

import (
	"testing"

	"millrace/internal/testkit/testseed"
)

func init() {
	testseed.Alias("sim.seed")
	testseed.Alias("check.seed")
	testseed.Alias("compaction.seed")
	testseed.FromFlag("sim.from")
}

// seedsOf returns how many of a test's seeds run: all of them, or a fifth under -short.
func seedsOf(n int) int {
	if testing.Short() {
		n = max(1, n/5)
	}
	return n
}
