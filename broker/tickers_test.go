package broker

import (
	"context"
	"testing"
)

func TestATickerThatStartsAfterTheEndIsNotWaitedFor(t *testing.T) {
	var all tickers
	ctx, cancel := context.WithCancel(t.Context())
	ended := false
	all.start(ctx, func(ctx context.Context) { <-ctx.Done(); ended = true })
	all.end(cancel)
	late := make(chan error)
	all.start(ctx, func(ctx context.Context) { late <- ctx.Err() })
	if all.Wait(); !ended {
		t.Error("the wait has ended before a ticker")
	}
	if <-late == nil {
		t.Error("a late ticker has a live context")
	}
}
