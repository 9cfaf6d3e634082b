package store

import (
	"context"
	"io"
	"sync/atomic"
	"time"
)

const (
	// An attempt may always take attemptBase, and the time that its bytes need at expectedRate.
	attemptBase  = 30 * time.Second
	expectedRate = 256 << 10 // bytes per second
	// After that it gets another attemptBase whenever it has transferred progressMin bytes since the last look.
	progressMin = 64 << 10
)

// progressKey is the context key of an attempt's counter of bytes, which is an *atomic.Int64.
type progressKey struct{}

// limit returns the context of an attempt that transfers at most size bytes. If the attempt is given up, its cause is
// context.DeadlineExceeded.
func limit(ctx context.Context, size int64) (context.Context, context.CancelFunc) {
	moved := new(atomic.Int64)
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, progressKey{}, moved))
	timer := time.AfterFunc(attemptBase+time.Duration(size/expectedRate)*time.Second, func() {
		for moved.Swap(0) >= progressMin {
			select {
			case <-ctx.Done():
				return
			case <-time.After(attemptBase):
			}
		}
		cancel(context.DeadlineExceeded)
	})
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// Progress returns a reader of r whose bytes extend the time limit of the Watched call that ctx belongs to. A Store reads its
// downloads through it.
func Progress(ctx context.Context, r io.Reader) io.Reader {
	if moved, ok := ctx.Value(progressKey{}).(*atomic.Int64); ok {
		return &countedReader{r, moved}
	}
	return r
}

type countedReader struct {
	r     io.Reader
	moved *atomic.Int64
}

// Read implements io.Reader.
func (c *countedReader) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.moved.Add(int64(n))
	return n, err
}
