// Package simstore is an object store in memory that misbehaves on demand, for tests and simulations. It has no clock
// and no goroutine: all calls return at once, and the same seed and calls give the same faults. A simulation makes it slow
// by running the caller late.
package simstore
