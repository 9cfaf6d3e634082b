package producerid

import (
	"context"
	"log/slog"
	"testing"

	"millrace/broker/request"
)

// The first mirror moves the range of ids, also while a block is being fetched.
func TestBlocksBelowTheFirstIDAreGivenUp(t *testing.T) {
	var next, first int64
	duringFetch := func() {}
	p := New(func(context.Context) (int64, error) {
		block := next
		next += BlockSize
		duringFetch()
		return block, nil
	}, func() int64 { return first }, request.NewWorkers(t.Context(), 1), slog.New(slog.DiscardHandler))
	take := func(want int64) {
		t.Helper()
		if id, err := p.Take(t.Context()); id != want || err != nil {
			t.Fatalf("id %d, %v; want %d", id, err, want)
		}
	}
	take(0)
	next, first = 1<<48, 1<<48
	take(1 << 48)
	p.Discard()
	duringFetch = func() { next, first, duringFetch = 1<<49, 1<<49, func() {} }
	take(1 << 49)
}
