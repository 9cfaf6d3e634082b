package request

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestWaitCoversFunctionsThatStartMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := NewWorkers(t.Context(), 1)
		first, second := make(chan struct{}), make(chan struct{})
		w.Go(func(context.Context) { <-first })
		var returned atomic.Bool
		go func() { w.Wait(); returned.Store(true) }()
		synctest.Wait()

		w.Await(func(context.Context) { <-second })
		close(first)
		if synctest.Wait(); returned.Load() {
			t.Error("Wait has returned while a function runs")
		}
		close(second)
		if synctest.Wait(); !returned.Load() {
			t.Error("Wait has not returned after the last function")
		}
	})
}
