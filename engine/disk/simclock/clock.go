package simclock

import (
	"sync/atomic"
	"time"
	"unsafe"
)

// Clock is ahead of the machine's clock by the last value given to Set.
type Clock struct{ seconds atomic.Int64 }

// Set changes the time of day. Durations between two readings stay right, as with time.Now.
func (c *Clock) Set(ahead time.Duration) { c.seconds.Store(int64(ahead / time.Second)) }

// Now is time.Now on a machine with this clock.
func (c *Clock) Now() time.Time {
	t := time.Now() // the real clock is its base
	// The first word of a time.Time has the seconds of the time of day from bit 30 on. No method changes them and keeps
	// the monotonic reading.
	*(*uint64)(unsafe.Pointer(&t)) += uint64(c.seconds.Load()) << 30
	return t
}
