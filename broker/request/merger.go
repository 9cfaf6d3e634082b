package request

import "sync"

// Merger combines the parts of one response, which may arrive on any goroutine.
type Merger struct {
	mu   sync.Mutex
	left int
	done func()
}

// NewMerger returns a Merger that calls done after n calls of Part. If n is 0, NewMerger calls it.
func NewMerger(n int, done func()) *Merger {
	if n == 0 {
		done()
	}
	return &Merger{left: n, done: done}
}

// Part runs add, which adds one part to the response. Calls of add do not overlap.
func (g *Merger) Part(add func()) {
	g.mu.Lock()
	add()
	g.left--
	last := g.left == 0
	g.mu.Unlock()
	if last {
		g.done()
	}
}
