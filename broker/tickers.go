package broker

import (
	"context"
	"sync"
)

// tickers are the background goroutines for which a shutdown waits. Other nodes cause new ones at any time, but a WaitGroup must not
// grow from zero while it is waited for.
type tickers struct {
	sync.WaitGroup
	mu sync.Mutex // orders start and end
}

// start runs f in the background. The shutdown does not wait for f if ctx has ended already.
func (t *tickers) start(ctx context.Context, f func(context.Context)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if ctx.Err() != nil {
		go f(ctx)
		return
	}
	t.Go(func() { f(ctx) })
}

// end cancels the context of start. Wait may be called after that.
func (t *tickers) end(cancel context.CancelFunc) {
	t.mu.Lock()
	defer t.mu.Unlock()
	cancel()
}
