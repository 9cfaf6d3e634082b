package request

import (
	"context"
	"time"

	"millrace/broker/security/quota"
)

// The request quota counts the time that event loops and workers spend on a client's requests. Waits for records, other
// brokers or the metadata do not count. Without such a quota the clock is not read.

// Clock is the time of a broker.
type Clock struct {
	now   func() time.Time
	began time.Time
}

// NewClock returns a Clock that reads now, and counts the elapsed time from this call.
func NewClock(now func() time.Time) *Clock { return &Clock{now: now, began: now()} }

// Now returns the wall time.
func (c *Clock) Now() time.Time { return c.now() }

// Elapsed returns the time since the start. Quotas use it, because changes of the machine's clock do not affect it.
func (c *Clock) Elapsed() time.Duration { return c.now().Sub(c.began) }

// Effort measures the time that one request takes on one thread.
type Effort struct {
	clock  *Clock
	payer  *quota.Client // nil if the client has no request quota
	began  time.Duration
	waited time.Duration
}

// Effort begins to measure work for a client. payer may be nil.
func (c *Clock) Effort(payer *quota.Client) Effort {
	if !payer.Timed() {
		return Effort{}
	}
	return Effort{clock: c, payer: payer, began: c.Elapsed()}
}

// End charges the measured time, without waits, to the client.
func (e *Effort) End() {
	if e.payer != nil {
		now := e.clock.Elapsed()
		e.payer.Took(now-e.began-e.waited, now)
	}
}

type effortKey struct{}

// Context returns the context for a handler on a worker, in which Uncounted finds e.
func (e *Effort) Context(ctx context.Context) context.Context {
	if e.payer == nil {
		return ctx
	}
	return context.WithValue(ctx, effortKey{}, e)
}

// Uncounted runs f, which waits without using the CPU, and does not charge the time to the client.
func Uncounted(ctx context.Context, f func()) {
	e, ok := ctx.Value(effortKey{}).(*Effort)
	if !ok {
		f()
		return
	}
	began := e.clock.Elapsed()
	f()
	e.waited += e.clock.Elapsed() - began
}
