package membership

import (
	"context"
	"time"

	"millrace/internal/cadence"
)

// pause waits for d, or returns the error of ctx if that ends earlier. The wait may be shorter, as with cadence.After.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-cadence.After(d):
		return nil
	}
}
