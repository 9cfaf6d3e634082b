package view

import (
	"context"
	"sync"
)

// Applied is the metadata index up to which this broker's partitions have applied the metadata.
type Applied struct {
	mu    sync.Mutex
	cond  sync.Cond
	index uint64
}

// NewApplied returns the index 0.
func NewApplied() *Applied {
	a := new(Applied)
	a.cond.L = &a.mu
	return a
}

// Advance records that the partitions have applied the metadata up to an index.
func (a *Applied) Advance(index uint64) {
	a.mu.Lock()
	if index > a.index {
		a.index = index
	}
	a.cond.Broadcast()
	a.mu.Unlock()
}

// Index returns the applied index, or 0 before the first image.
func (a *Applied) Index() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.index
}

// Wait waits until the metadata is applied up to an index, with the logs of new partitions.
func (a *Applied) Wait(ctx context.Context, index uint64) error {
	stop := context.AfterFunc(ctx, func() {
		a.mu.Lock()
		a.cond.Broadcast()
		a.mu.Unlock()
	})
	defer stop()
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.index < index {
		if err := ctx.Err(); err != nil {
			return err
		}
		a.cond.Wait()
	}
	return nil
}
