package mirror

import (
	"context"
	"time"

	"millrace/broker/mirror/link"
)

// runtime implements link.Runtime with goroutines and timers.
type runtime struct{ now func() time.Time }

// NewRuntime returns the link.Runtime of a broker with a clock.
func NewRuntime(now func() time.Time) link.Runtime { return runtime{now} }

func (r runtime) Now() time.Time       { return r.now() }
func (runtime) Go(f func())            { go f() }
func (runtime) NewSignal() link.Signal { return make(signal, 1) }

type signal chan struct{}

func (s signal) Notify() {
	select {
	case s <- struct{}{}:
	default:
	}
}

func (s signal) Wait(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-s:
	case <-t.C:
	case <-ctx.Done():
	}
}
