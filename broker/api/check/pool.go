package check

import (
	"context"
	"runtime/pprof"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"millrace/broker/protocol/errcode"
	"millrace/broker/request"
	"millrace/engine/batch"
)

const (
	// waitingPerChecker is the size of the waiting requests that keep one checker busy while the loops read further ones.
	waitingPerChecker = 4 << 20
	// smallWindow is the largest decoder window that a checker uses without asking for it. It is that of zstd's default level.
	smallWindow = 2 << 20
)

// Pool is a fixed set of checkers. They serve the connections in a round, one request or visitCost at a time.
type Pool struct {
	clock *request.Clock

	waitingMax, resultMax int64
	windowMax             int
	waitingBytes          atomic.Int64 // frames of the requests that wait for checkers, or behind another request
	resultBytes           atomic.Int64 // sum of Job.holds
	closed                atomic.Bool  // changes under mu

	mu          sync.Mutex
	wake        sync.Cond
	first, last *Line         // the round
	visited     time.Duration // cost of the shares that first has had in this round
	wide        []share       // batches that wait for the memory of their window, oldest first
	windowBytes int           // of the shares in progress
	tookWide    bool          // wide and the round take turns
	checkers    sync.WaitGroup
}

// share is a part of a job that one checker has taken.
type share struct {
	job     *Job
	batches []Batch
	window  int // what it counts in Pool.windowBytes
}

// Start starts the checkers. memory is the broker's budget for requests, from which the allowances are derived.
func Start(checkers int, memory int64, clock *request.Clock) *Pool {
	p := NewStepped(checkers, memory, clock)
	for range checkers {
		p.checkers.Go(p.serve)
	}
	return p
}

// NewStepped returns a Pool without goroutines, for a simulation that calls Step.
func NewStepped(checkers int, memory int64, clock *request.Clock) *Pool {
	p := &Pool{clock: clock, waitingMax: min(int64(checkers)*waitingPerChecker, memory/8), resultMax: memory / 8, windowMax: int(memory / 4)}
	p.wake.L = &p.mu
	return p
}

// HasWork reports whether Step has anything to do.
func (p *Pool) HasWork() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hasWork()
}

// Step checks the next share, as a checker does. HasWork must be true, and the Pool must come from NewStepped.
func (p *Pool) Step() {
	p.mu.Lock()
	s := p.take()
	p.mu.Unlock()
	p.run(s)
}

// Close ends the checkers. The batches that they have not begun, and all that are handed over later, get a retriable error.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed.Store(true)
	p.mu.Unlock()
	p.wake.Broadcast()
	p.checkers.Wait()
}

// submit hands batches of j over. They must not be empty.
func (p *Pool) submit(j *Job, batches []Batch, needed bool) {
	p.mu.Lock()
	j.untaken, j.unchecked, j.needed = batches, len(batches), needed
	if p.closed.Load() {
		p.mu.Unlock()
		p.run(share{job: j, batches: batches})
		return
	}
	if j.line.work = append(j.line.work, j); len(j.line.work) == 1 {
		p.join(j.line)
	}
	p.mu.Unlock()
	p.wake.Signal()
}

// join adds a line to the end of the round. mu must be held.
func (p *Pool) join(l *Line) {
	if p.first == nil {
		p.first = l
	} else {
		p.last.next = l
	}
	p.last = l
}

// serve is the goroutine of a checker.
func (p *Pool) serve() {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("role", "checker")))
	for {
		p.mu.Lock()
		for !p.hasWork() && !p.closed.Load() {
			p.wake.Wait()
		}
		if !p.hasWork() {
			p.mu.Unlock()
			return
		}
		s := p.take()
		more := p.hasWork()
		p.mu.Unlock()
		if more {
			p.wake.Signal()
		}
		p.run(s)
	}
}

// hasWork reports whether take may be called. mu must be held.
func (p *Pool) hasWork() bool { return p.first != nil || p.wideFits() }

func (p *Pool) wideFits() bool {
	return len(p.wide) > 0 && (p.windowBytes == 0 || p.windowBytes+p.wide[0].window <= p.windowMax)
}

// take returns the next share. mu must be held.
func (p *Pool) take() share {
	if p.wideFits() && (p.first == nil || !p.tookWide) {
		s := p.wide[0]
		p.wide[0], p.wide = share{}, p.wide[1:]
		p.windowBytes, p.tookWide = p.windowBytes+s.window, true
		return s
	}
	p.tookWide = false
	l := p.first
	j, n := l.work[0], 0
	for end := p.visited + shareCost; n < len(j.untaken) && p.visited < end; n++ {
		p.visited += j.untaken[n].cost()
	}
	s := share{job: j, batches: j.untaken[:n]}
	if j.untaken = j.untaken[n:]; len(j.untaken) == 0 {
		l.work = slices.Delete(l.work, 0, 1)
	} else if p.visited < visitCost {
		return s
	}
	if p.first, l.next, p.visited = l.next, nil, 0; len(l.work) > 0 {
		p.join(l)
	}
	return s
}

// run checks a share, and returns the job to its event loop if no other share is left.
func (p *Pool) run(s share) {
	j := s.job
	var wide []share
	work := p.clock.Effort(j.Sender.Payer)
	for i := range s.batches {
		if window := p.check(&s.batches[i], &s); window > 0 {
			wide = append(wide, share{job: j, batches: s.batches[i : i+1], window: window})
		}
	}
	work.End()
	p.mu.Lock()
	p.wide = append(p.wide, wide...)
	p.windowBytes -= s.window
	j.unchecked -= len(s.batches) - len(wide)
	last := j.unchecked == 0
	p.mu.Unlock()
	if last {
		j.request.Checked()
	}
}

// check checks one batch of a share, or returns the size of the window for which it must wait.
func (p *Pool) check(b *Batch, s *share) (window int) {
	switch j := s.job; {
	case b.done:
	case p.closed.Load():
		b.refuse(errcode.NotLeaderOrFollower, "the broker shuts down")
	case !j.needed && j.line.holds.Load() > 0 && p.resultBytes.Load() > p.resultMax:
		// Job.Batch hands it over again when its turn has come.
	default:
		if window = batch.DecoderBytes(b.Bytes, &b.Header, b.uncompressedMax()); window > max(smallWindow, s.window) {
			return window
		}
		if b.checkFully(&j.Sender); b.holds > 0 && !j.needed {
			j.hold(int64(b.holds))
		}
	}
	return 0
}
