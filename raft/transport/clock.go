package transport

import "time"

// The network waits in real time. Packages that decide from its messages have their own clocks.

// clock is replaced only by tests.
var clock = time.Now

func now() time.Time { return clock() }

var started = now()

// elapsed returns the nanoseconds since the process started. Setting the machine's clock does not change it.
func elapsed() int64 { return int64(now().Sub(started)) }
