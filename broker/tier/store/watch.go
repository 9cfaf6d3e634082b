package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"millrace/internal/promtext"
)

// Watched is a Store that ends the calls that make no progress, and keeps metrics and the last error.
type Watched struct {
	Store
	put, get, list, delete operation

	mu      sync.Mutex
	lastErr string
	lastAt  time.Time
}

type operation struct {
	name                           string
	requests, errors, bytes, nanos atomic.Int64
}

// Watch returns s with deadlines and metrics.
func Watch(s Store) *Watched {
	w := &Watched{Store: s}
	w.put.name, w.get.name, w.list.name, w.delete.name = "put", "get", "list", "delete"
	return w
}

// WriteMetrics writes the metrics in Prometheus's text format.
func (w *Watched) WriteMetrics(to io.Writer) {
	counter := func(name, help string, value func(*operation) any) {
		promtext.Head(to, name, "counter", help)
		for _, op := range []*operation{&w.put, &w.get, &w.list, &w.delete} {
			fmt.Fprintf(to, "%s{operation=%q} %v\n", name, op.name, value(op))
		}
	}
	counter("millrace_tier_requests_total", "Requests to the store.", func(op *operation) any { return op.requests.Load() })
	counter("millrace_tier_request_errors_total", "Requests to the store that failed.", func(op *operation) any { return op.errors.Load() })
	counter("millrace_tier_request_bytes_total", "Bytes of objects that were sent to the store or received from it.", func(op *operation) any { return op.bytes.Load() })
	counter("millrace_tier_request_seconds_total", "Time that the requests to the store have taken.", func(op *operation) any { return time.Duration(op.nanos.Load()).Seconds() })
}

// LastError returns the newest failure and its time. The text is empty if there was none.
func (w *Watched) LastError() (string, time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastErr, w.lastAt
}

// attempt runs a call that transfers at most size bytes. call returns how many it has transferred.
func (w *Watched) attempt(ctx context.Context, op *operation, size int64, call func(context.Context) (int64, error)) error {
	start := time.Now()
	limited, cancel := limit(ctx, size)
	defer cancel()
	n, err := call(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("the call was given up after %v (%w): %w", time.Since(start).Round(time.Second), context.Cause(limited), err)
	}
	op.requests.Add(1)
	op.nanos.Add(int64(time.Since(start)))
	switch {
	case err == nil:
		op.bytes.Add(n)
	case ctx.Err() == nil && !errors.Is(err, ErrNotFound):
		op.errors.Add(1)
		w.mu.Lock()
		w.lastErr, w.lastAt = op.name+": "+err.Error(), time.Now()
		w.mu.Unlock()
	}
	return err
}

// Put implements Store.
func (w *Watched) Put(ctx context.Context, key string, body Body) error {
	return w.attempt(ctx, &w.put, body.Size, func(ctx context.Context) (int64, error) {
		counted := body
		counted.Open = func() io.Reader { return Progress(ctx, body.Open()) }
		return body.Size, w.Store.Put(ctx, key, counted)
	})
}

// Get implements Store.
func (w *Watched) Get(ctx context.Context, key string, pos int64, p []byte) error {
	return w.attempt(ctx, &w.get, int64(len(p)), func(ctx context.Context) (int64, error) {
		return int64(len(p)), w.Store.Get(ctx, key, pos, p)
	})
}

// Tail implements Store.
func (w *Watched) Tail(ctx context.Context, key string, n int) (b []byte, size int64, err error) {
	err = w.attempt(ctx, &w.get, int64(n), func(ctx context.Context) (int64, error) {
		b, size, err = w.Store.Tail(ctx, key, n)
		return int64(len(b)), err
	})
	return b, size, err
}

// List implements Store.
func (w *Watched) List(ctx context.Context, prefix, token string) (page Page, err error) {
	const listBytes = 64 << 20 // a directory lists everything at once
	err = w.attempt(ctx, &w.list, listBytes, func(ctx context.Context) (int64, error) {
		page, err = w.Store.List(ctx, prefix, token)
		return 0, err
	})
	return page, err
}

// Delete implements Store.
func (w *Watched) Delete(ctx context.Context, key string) error {
	return w.attempt(ctx, &w.delete, 0, func(ctx context.Context) (int64, error) { return 0, w.Store.Delete(ctx, key) })
}
