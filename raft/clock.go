package raft

import (
	"context"
	"time"
)

// Code around dragonboat waits in real time, as dragonboat does. The state machine (apply) has no clock.

// within returns ctx with a deadline: its own, or else d from now.
func within(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, d)
}
