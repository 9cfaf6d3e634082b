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

	// A sync.WaitGroup would forbid starting a function during Wait.
	mu      sync.Mutex
	started int       // the functions that have not ended; guarded by mu
	idle    sync.Cond // signals that started is 0
}

// NewWorkers returns Workers that run at most limit functions at a time, with ctx.
func NewWorkers(ctx context.Context, limit int) *Workers {
	w := &Workers{ctx: ctx, slots: make(chan struct{}, limit)}
	w.idle.L = &w.mu
	return w
}

// count adds n to the number of functions that have not ended.
func (w *Workers) count(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.started += n; w.started == 0 {
		w.idle.Broadcast()
	}
}

// workerRole labels workers in Go's profiles. They would have the label of the event loop that started them.
var workerRole = pprof.WithLabels(context.Background(), pprof.Labels("role", "worker"))

// Go runs f on a new goroutine as soon as fewer than the limit run.
func (w *Workers) Go(f func(context.Context)) {
	w.count(1)
	go func() {
		defer w.count(-1)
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
func (w *Workers) Await(f func(context.Context)) {
	w.count(1)
	go func() {
		defer w.count(-1)
		f(w.ctx)
	}()
}

// Wait returns when all started functions have ended. Others may be started meanwhile.
func (w *Workers) Wait() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.started > 0 {
		w.idle.Wait()
	}
}

// Context returns the context of all functions. It ends when the broker shuts down.
func (w *Workers) Context() context.Context { return w.ctx }
