package raft

import (
	"context"
	"time"
)

// Code around dragonboat waits in real time, as dragonboat does. The state machine (apply) has no clock.

func after(d time.Duration) <-chan time.Time {
	return time.After(d) // see above
}

func now() time.Time {
	return time.Now() // see above
}

// within returns ctx with a deadline: its own, or else d from now.
func within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, d)
}
