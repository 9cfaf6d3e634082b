package store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/VictoriaMetrics/metrics"
)

const (
	// An attempt may take attemptBase, and the time that its bytes need at slowestRate.
	attemptBase = 30 * time.Second
	slowestRate = 256 << 10 // bytes per second
)

// Watched is a Store that gives each call a deadline, and keeps metrics and the last error.
type Watched struct {
	Store
	set                    *metrics.Set
	put, get, list, delete operation

	mu      sync.Mutex
	lastErr string
	lastAt  time.Time
}

type operation struct {
	name                    string
	requests, errors, bytes *metrics.Counter
	seconds                 *metrics.FloatCounter
}

// Watch returns s with deadlines and metrics.
func Watch(s Store) *Watched {
	w := &Watched{Store: s, set: metrics.NewSet()}
	op := func(name string) operation {
		label := fmt.Sprintf("{operation=%q}", name)
		return operation{
			name:     name,
			requests: w.set.NewCounter("millrace_tier_requests_total" + label),
			errors:   w.set.NewCounter("millrace_tier_request_errors_total" + label),
			bytes:    w.set.NewCounter("millrace_tier_request_bytes_total" + label),
			seconds:  w.set.NewFloatCounter("millrace_tier_request_seconds_total" + label),
		}
	}
	w.put, w.get, w.list, w.delete = op("put"), op("get"), op("list"), op("delete")
	return w
}

// WriteMetrics writes the metrics in Prometheus's text format.
func (w *Watched) WriteMetrics(to io.Writer) { w.set.WritePrometheus(to) }

// LastError returns the newest failure and its time. The text is empty if there was none.
func (w *Watched) LastError() (string, time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastErr, w.lastAt
}

// attempt runs a call that transfers at most size bytes. call returns how many it has transferred.
func (w *Watched) attempt(ctx context.Context, op *operation, size int64, call func(context.Context) (int64, error)) error {
	start := time.Now()
	limited, cancel := context.WithTimeout(ctx, attemptBase+time.Duration(size/slowestRate)*time.Second)
	defer cancel()
	n, err := call(limited)
	op.requests.Inc()
	op.seconds.Add(time.Since(start).Seconds())
	switch {
	case err == nil:
		op.bytes.AddInt64(n)
	case ctx.Err() == nil && !errors.Is(err, ErrNotFound):
		op.errors.Inc()
		w.mu.Lock()
		w.lastErr, w.lastAt = op.name+": "+err.Error(), time.Now()
		w.mu.Unlock()
	}
	return err
}

// Put implements Store.
func (w *Watched) Put(ctx context.Context, key string, body Body) error {
	return w.attempt(ctx, &w.put, body.Size, func(ctx context.Context) (int64, error) {
		return body.Size, w.Store.Put(ctx, key, body)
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
