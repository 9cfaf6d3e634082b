package membership

import (
	"context"
	"time"
)

// pause waits for d, or returns the error of ctx if that ends earlier.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
