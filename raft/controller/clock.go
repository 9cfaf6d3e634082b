package controller

import (
	"time"

	"golang.org/x/sys/unix"
)

// Code that sends and waits uses real time. Code that decides (Core, Lease) gets the time as an argument.

// bootClock reads CLOCK_BOOTTIME, which continues while the machine sleeps, so that a lease can end during that time.
func bootClock() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &t); err != nil {
		panic("BUG: no CLOCK_BOOTTIME: " + err.Error()) // since Linux 2.6.39
	}
	return time.Duration(t.Nano())
}
