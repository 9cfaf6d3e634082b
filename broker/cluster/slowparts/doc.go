// Package slowparts is one broker's record of what is slow. A Meter measures the broker's pace.Pace from the engine's counters, and from
// samples of the waiting requests, so it adds no work to a request. Periods turns the findings of pace.Diagnose into periods, with a line in the
// log at the start and at the end of each. Both write metrics.
//
// The package starts no goroutine and reads no clock of its own, so the simulated cluster runs it as a broker does. Each type has one leaf
// lock.
package slowparts
