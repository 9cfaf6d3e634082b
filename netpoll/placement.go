package netpoll

import (
	"sync/atomic"
	"time"
)

const (
	// loadWindow is the time over which a loop measures its load. A measurement that is twice as old counts as no load,
	// because a loop that sleeps does not renew it.
	loadWindow = 250 * time.Millisecond
	// loadSteps is the resolution of a load. Loops below one step count as idle, and get connections by their number.
	loadSteps = 8
)

// load is the part of the time that a loop spends in its turns.
type load struct {
	since, busy time.Duration // of the current window; the loop's thread only
	steps       atomic.Int64  // of the last window
	at          atomic.Int64  // its end, a reading of Loop.Time
}

// add counts a turn that took so long and has ended at now.
func (d *load) add(took, now time.Duration) {
	d.busy += took
	if window := now - d.since; window >= loadWindow {
		d.steps.Store(int64(d.busy * loadSteps / window))
		d.at.Store(int64(now))
		d.since, d.busy = now, 0
	}
}

// share returns the load at now, from 0 to 1. Any thread.
func (d *load) share(now time.Duration) float64 {
	if now-time.Duration(d.at.Load()) > 2*loadWindow {
		return 0
	}
	return float64(d.steps.Load()) / loadSteps
}

// leastLoaded returns the index of the loop that should get the next connection. now is a reading of the loops' clocks.
// Loop 0 only.
//
// A new connection shows in the load only later. So each open connection also counts with the load of an average one, and
// many that come at once do not all go to the loop that was idle.
func (s *Server) leastLoaded(now time.Duration) (least int) {
	loads, conns := 0.0, int64(0)
	for i, l := range s.loops {
		loads += l.load.share(now)
		conns += s.open[i].Load()
	}
	if now-s.measuredAt >= loadWindow {
		s.measured, s.measuredAt = conns, now
	}
	each := max(loads, 1.0/loadSteps) / float64(max(s.measured, 1))
	lowest := 0.0
	for i, l := range s.loops {
		if cost := l.load.share(now) + each*float64(s.open[i].Load()); i == 0 || cost < lowest {
			least, lowest = i, cost
		}
	}
	return least
}
