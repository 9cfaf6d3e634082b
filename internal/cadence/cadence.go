package cadence

import (
	"context"
	"time"
)

// step is the time between two instants.
const step = 50 * time.Millisecond

// After is like time.After, but fires at the last common instant within d: never later, and less than 50 ms earlier. A loop
// that waits for a multiple of 50 ms keeps that period. Shorter waits are exact.
func After(d time.Duration) <-chan time.Time {
	return time.After(shortened(time.Duration(time.Now().UnixNano()), d))
}

// Sleep waits for d or until ctx ends, and returns the error of ctx. Unlike After it keeps d exact, for waits that set a rate.
func Sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(d):
		}
	}
	return ctx.Err()
}

// shortened returns the wait that replaces d at a Unix time. The wall clock only chooses the instants, so setting it shortens
// one wait at most.
func shortened(now, d time.Duration) time.Duration {
	if d < step {
		return d
	}
	return d - (now%step+d%step+step)%step
}

// NewTicker is like time.NewTicker, but the ticks move to the common instants within 50 ms. d must divide 50 ms, or be a multiple of it.
// A ticker that is stopped before that may tick on, until it is collected.
func NewTicker(d time.Duration) *time.Ticker {
	t := time.NewTicker(d)
	time.AfterFunc(shortened(time.Duration(time.Now().UnixNano()), step), func() { t.Reset(d) })
	return t
}
