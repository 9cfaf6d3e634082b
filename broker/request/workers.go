package request

import (
	"context"
	"runtime/pprof"
	"sync"
)

// Workers runs functions that may block, a limited number at a time. The number of those that wait is limited too,
// because each connection has one such request in progress.
type Workers struct {
	ctx   context.Context
	slots chan struct{}
	wg    sync.WaitGroup
}

// NewWorkers returns Workers that run at most limit functions at a time, with ctx.
func NewWorkers(ctx context.Context, limit int) *Workers {
	return &Workers{ctx: ctx, slots: make(chan struct{}, limit)}
}

// workerRole labels workers in Go's profiles. They would have the label of the event loop that started them.
var workerRole = pprof.WithLabels(context.Background(), pprof.Labels("role", "worker"))

// Go runs f on a new goroutine as soon as fewer than the limit run.
func (w *Workers) Go(f func(context.Context)) {
	w.wg.Add(1)
	go func() {
		defer w.wg.Done()
		pprof.SetGoroutineLabels(workerRole)
		w.slots <- struct{}{}
		defer func() { <-w.slots }()
		f(w.ctx)
	}()
}

// Waiting runs f, which waits without using the processor, and does not count the caller toward the limit meanwhile. Only
// functions run by Go may call it. ctx is that of the request's handler.
func (w *Workers) Waiting(ctx context.Context, f func()) {
	<-w.slots
	defer func() { w.slots <- struct{}{} }()
	Uncounted(ctx, f)
}

// Await runs f, which waits without using the processor, on a goroutine that does not count toward the limit.
func (w *Workers) Await(f func(context.Context)) { w.wg.Go(func() { f(w.ctx) }) }

// Wait returns when all started functions have ended.
func (w *Workers) Wait() { w.wg.Wait() }

// Context returns the context of all functions. It ends when the broker shuts down.
func (w *Workers) Context() context.Context { return w.ctx }
