package producerid

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"millrace/broker/request"
	"millrace/broker/request/view"
)

// BlockSize is how many producer ids the broker allocates at a time in the metadata, as in Kafka. The rest of a block
// is never used after a restart.
const BlockSize = 1000

// Allocator allocates producer ids.
//
// Invariant: an id is allocated at most once in the life of the cluster. For the blocks of Apart that is a matter of chance.
type Allocator struct {
	reserve Reserve
	first   func() int64
	workers *request.Workers
	log     *slog.Logger

	mu        sync.Mutex // guards next and end
	next, end int64

	fetching sync.Mutex   // held while a block is fetched
	fetches  atomic.Int64 // completed fetches, successful or not
	err      error        // error of the last fetch; guarded by fetching
	ordered  atomic.Bool  // a fetch started by Spare is in progress
}

// New returns an Allocator without ids. first returns the lowest id that may be given out. It rises when the cluster's first mirror
// begins, and a block below it is given up.
func New(reserve Reserve, first func() int64, workers *request.Workers, log *slog.Logger) *Allocator {
	return &Allocator{reserve: reserve, first: first, workers: workers, log: log}
}

// Discard gives up the rest of the current block.
func (p *Allocator) Discard() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.next = p.end
}

// Take returns an id. It blocks while a new block is fetched.
func (p *Allocator) Take(ctx context.Context) (int64, error) {
	for {
		if id, ok := p.pop(); ok {
			return id, nil
		}
		if err := p.Fill(ctx); err != nil {
			return 0, err
		}
	}
}

// Spare returns an id without blocking. If there is none, it starts to fetch a block and returns false.
func (p *Allocator) Spare() (int64, bool) {
	id, ok := p.pop()
	if !ok && p.ordered.CompareAndSwap(false, true) {
		p.workers.Await(func(ctx context.Context) {
			defer p.ordered.Store(false)
			ctx, cancel := context.WithTimeout(ctx, view.ProposalTimeout)
			defer cancel()
			_ = p.Fill(ctx) // Fill logs errors
		})
	}
	return id, ok
}

func (p *Allocator) pop() (int64, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.exhausted() {
		return 0, false
	}
	p.next++
	return p.next - 1, true
}

func (p *Allocator) empty() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.exhausted()
}

// exhausted reports whether the current block has no id that may be given out. mu must be held.
func (p *Allocator) exhausted() bool { return p.next == p.end || p.next < p.first() }

// Fill fetches a block if there are no ids left.
func (p *Allocator) Fill(ctx context.Context) error {
	before := p.fetches.Load()
	p.fetching.Lock()
	defer p.fetching.Unlock()
	if p.fetches.Load() != before {
		return p.err // the result of the fetch that this call waited for; a fetch for each waiting call would take too long
	}
	if !p.empty() {
		return nil
	}
	var first int64
	first, p.err = p.reserve(ctx)
	p.fetches.Add(1)
	if p.err != nil {
		p.log.Warn("no producer ids available: new producers must retry", "error", p.err)
		return p.err
	}
	p.mu.Lock()
	p.next, p.end = first, first+BlockSize
	p.mu.Unlock()
	return nil
}
