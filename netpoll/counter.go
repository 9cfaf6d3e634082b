package netpoll

import "sync/atomic"

// Counter is a sum to which loops add without sharing a cache line. The zero Counter has no loops and stays 0.
type Counter struct{ cells []counterCell }

type counterCell struct {
	n atomic.Int64
	_ [len(cacheLine{}) - 8]byte
}

// NewCounter returns a counter for the server's loops.
func (s *Server) NewCounter() Counter { return Counter{make([]counterCell, len(s.loops))} }

// Add adds n to the part of loop l, and returns that part. Any thread may call it, but only l's thread does so cheaply.
func (c Counter) Add(l *Loop, n int64) int64 { return c.cells[l.index].n.Add(n) }

// Load returns the sum over the loops. Any thread.
func (c Counter) Load() (sum int64) {
	for i := range c.cells {
		sum += c.cells[i].n.Load()
	}
	return sum
}
