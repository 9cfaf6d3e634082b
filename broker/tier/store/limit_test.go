package store

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

// slow is a store that transfers 10,000 bytes a second, and stops after a number of bytes.
type slow struct {
	Store
	stopsAt int64
}

func (s slow) transfer(ctx context.Context, r io.Reader) error {
	for sent := int64(0); sent < s.stopsAt && ctx.Err() == nil; sent += 10_000 {
		if _, err := io.CopyN(io.Discard, r, 10_000); err != nil {
			return nil
		}
		time.Sleep(time.Second)
	}
	<-ctx.Done()
	return ctx.Err()
}

func (s slow) Put(ctx context.Context, _ string, body Body) error {
	return s.transfer(ctx, body.Open())
}

func (s slow) Get(ctx context.Context, _ string, _ int64, p []byte) error {
	return s.transfer(ctx, Progress(ctx, bytes.NewReader(p)))
}

func TestTransferGoesOnWhileItMakesProgress(t *testing.T) {
	object := make([]byte, 4<<20)
	for name, call := range map[string]func(context.Context, Store) error{
		"put": func(ctx context.Context, s Store) error { return s.Put(ctx, "k", Bytes(object)) },
		"get": func(ctx context.Context, s Store) error { return s.Get(ctx, "k", 0, object) },
	} {
		synctest.Test(t, func(t *testing.T) {
			if err := call(t.Context(), Watch(slow{stopsAt: 5 << 20})); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			for stopsAt, want := range map[int64]time.Duration{0: 46 * time.Second, 1_000_000: 136 * time.Second} {
				began := time.Now()
				if err := call(t.Context(), Watch(slow{stopsAt: stopsAt})); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != want {
					t.Errorf("%s that stops at byte %d: %v, want a timeout after %v", name, stopsAt, err, want)
				}
			}
		})
	}
}
