// Package cadence lets the periodic checks of a process wake at the same instants.
//
// An idle broker spends its CPU time on waking up, not on its checks: each timer that fires alone wakes Go's monitor thread and
// one or two others. Timers that fire together share that cost. The package has no goroutine and no lock, and every layer may import it.
package cadence
