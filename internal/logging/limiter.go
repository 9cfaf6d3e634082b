package logging

import (
	"sync"
	"sync/atomic"
	"time"
)

// Limiter limits a kind of log line to one a minute, for events that clients can repeat. The zero value is ready for use.
// It may be used by any goroutine.
type Limiter struct {
	last atomic.Int64 // time of the last message, in nanoseconds
}

// Allow reports whether a message may be logged now.
func (l *Limiter) Allow(now time.Time) bool {
	t, last := now.UnixNano(), l.last.Load()
	return t-last >= int64(time.Minute) && l.last.CompareAndSwap(last, t)
}

// Few limits a kind of log line to ten a minute, and to one a minute for the same cause, so that one client which retries does not hide
// the others. The zero value is ready for use. It may be used by any goroutine.
type Few struct {
	mu   sync.Mutex
	last [10]struct {
		cause string
		at    time.Time
	}
}

// Allow reports whether a message about a cause may be logged now.
func (f *Few) Allow(now time.Time, cause string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	free := -1
	for i := range f.last {
		l := &f.last[i]
		switch over := now.Sub(l.at) >= time.Minute; {
		case over:
			free = i
		case l.cause == cause:
			return false
		}
	}
	if free < 0 {
		return false
	}
	f.last[free].cause, f.last[free].at = cause, now
	return true
}
