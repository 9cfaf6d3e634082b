package engine

import "testing"

// seedsOf returns how many of a test's seeds run: all of them, or a fifth under -short.
func seedsOf(n int) uint64 {
	if testing.Short() {
		n = max(1, n/5)
	}
	return uint64(n)
}
