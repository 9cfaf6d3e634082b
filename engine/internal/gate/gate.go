package gate

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Class says how much a request is worth when several wait.
type Class uint8

// The classes.
const (
	Fetch  Class = iota // reads for consumers and for followers that catch up
	Urgent              // writes for which appends will soon wait
	Write               // segment writes, checkpoints and new WAL files
	Copy                // uploads, moves, compaction, healing and erasure
	Free                // holes and the space of deleted files
	Check               // the search for damage
	classes
)

// weights are the shares of the classes that wait.
var weights = [classes]uint64{Fetch: 8, Urgent: 64, Write: 8, Copy: 2, Free: 2, Check: 1}

const (
	// CostMin is what a request counts for at least, since a device also limits their number. A flush counts for as much.
	CostMin = 32 << 10
	// Whole is the size of a request whose cost is not known, such as a discard. It exceeds every window.
	Whole = 1 << 30
	// PieceMax is the size of a request while the gate is wide open, which is a huge page.
	PieceMax = 2 << 20
	// pieceMin is the unit of smaller requests.
	pieceMin = 128 << 10
	// waitMax bounds the wait behind a request that hangs. It is far below the time after which a directory goes offline.
	waitMax = 2 * time.Second
	// restMax bounds the rest after a request that was larger than the window.
	restMax = 100 * time.Millisecond
)

// Gate is the gate of one device.
type Gate struct {
	began time.Time
	commits

	inFlight atomic.Int64  // cost of the passes; changed under mu
	entered  atomic.Uint64 // passes so far
	served   atomic.Uint64 // bytes of the passes that have left
	others   atomic.Uint64 // those of them that commits have not caused
	full     atomic.Bool   // a request has found the window full since the last measurement of the rate
	limited  atomic.Bool   // the same since the last verdict, or a caller has cut its work into pieces
	waited   [classes]atomic.Int64

	mu      sync.Mutex
	waiters [classes][]*waiter
	waiting int
	turn    [classes]uint64 // the class with the least is next; it grows by cost over weight
	current uint64          // turn of the newest pass
	rested  [classes]time.Duration
}

type waiter struct {
	cost   int64
	passed chan struct{}
}

// New returns an open Gate.
func New() *Gate {
	g := &Gate{began: time.Now()}
	g.commits.init()
	return g
}

func (g *Gate) now() time.Duration { return time.Since(g.began) }

// Lane is the way of one class through a gate. The zero value lets everything pass.
type Lane struct {
	g     *Gate
	class Class
	held  *time.Duration
}

// Lane returns the lane of a class.
func (g *Gate) Lane(c Class) Lane { return Lane{g: g, class: c} }

// Counting returns a lane for one goroutine that adds its waits to held.
func (l Lane) Counting(held *time.Duration) Lane {
	l.held = held
	return l
}

// Open reports whether requests pass without limits, because the device has no frequent commits.
func (l Lane) Open() bool { return l.g == nil || l.g.now() >= time.Duration(l.g.until.Load()) }

// Piece returns the size into which the caller should cut its work. Several pieces fit into the window, so that the device need not wait
// for the caller. A huge page, which saves CPU time, and an urgent request may take all of it.
func (l Lane) Piece() int {
	if l.Open() {
		return PieceMax
	}
	window := int(l.g.window.Load())
	switch {
	case window >= PieceMax, l.class == Urgent:
	case l.class == Fetch:
		window /= 4
	default:
		window /= 2
	}
	return min(max(window-window%pieceMin, pieceMin), PieceMax)
}

// Pass is the permission for one request. Its holder must call Leave once, when the device has served the request.
type Pass struct {
	Lane
	cost  int64
	bytes int
	since time.Duration
}

// TryEnter returns a Pass if the request may begin at once.
func (l Lane) TryEnter(bytes int) (Pass, bool) {
	if l.Open() {
		return Pass{}, true
	}
	l.g.mu.Lock()
	defer l.g.mu.Unlock()
	p := l.pass(bytes)
	return p, p.since >= l.g.rested[l.class] && l.takeRoom(p.cost)
}

// Enter waits until a request of this size may begin.
func (l Lane) Enter(bytes int) Pass {
	if l.Open() {
		return Pass{}
	}
	g, p := l.g, l.pass(bytes)
	arrived := p.since
	g.mu.Lock()
	if rest := g.rested[l.class] - arrived; rest > 0 {
		g.mu.Unlock()
		time.Sleep(rest)
		g.mu.Lock()
	}
	if l.takeRoom(p.cost) {
		g.mu.Unlock()
	} else {
		l.queue(p.cost)
	}
	p.since = g.now()
	if g.waited[l.class].Add(int64(p.since - arrived)); l.held != nil {
		*l.held += p.since - arrived
	}
	return p
}

func (l Lane) pass(bytes int) Pass {
	return Pass{Lane: l, cost: int64(max(bytes, CostMin)), bytes: bytes, since: l.g.now()}
}

// takeRoom lets a request pass if it fits and overtakes none. mu must be held.
func (l Lane) takeRoom(cost int64) bool {
	g := l.g
	if g.waiting > 0 || !g.fits(cost) {
		g.full.Store(true)
		g.limited.Store(true)
		return false
	}
	g.admit(l.class, cost)
	return true
}

func (g *Gate) fits(cost int64) bool {
	inFlight := g.inFlight.Load()
	return inFlight == 0 || inFlight+cost <= g.window.Load()
}

// admit counts a pass. mu must be held.
func (g *Gate) admit(c Class, cost int64) {
	g.inFlight.Add(cost)
	if g.entered.Add(1); cost >= pieceMin {
		g.limited.Store(true)
	}
	g.current = max(g.current, g.turn[c])
	g.turn[c] = g.current + uint64(min(cost, PieceMax))/weights[c]
}

// queue waits until Leave has admitted a request, or for waitMax. It unlocks mu, which must be held.
func (l Lane) queue(cost int64) {
	g, w := l.g, &waiter{cost, make(chan struct{})}
	g.waiters[l.class] = append(g.waiters[l.class], w)
	g.waiting++
	g.mu.Unlock()
	late := time.NewTimer(waitMax)
	defer late.Stop()
	select {
	case <-w.passed:
	case <-late.C:
		g.mu.Lock()
		defer g.mu.Unlock()
		if i := slices.Index(g.waiters[l.class], w); i >= 0 {
			g.release(l.class, i)
		}
	}
}

// release admits a waiter. mu must be held.
func (g *Gate) release(c Class, i int) {
	w := g.waiters[c][i]
	g.waiters[c] = slices.Delete(g.waiters[c], i, i+1)
	g.waiting--
	g.admit(c, w.cost)
	close(w.passed)
}

// Leave ends the request, and admits those that fit now.
func (p Pass) Leave() {
	g := p.g
	if g == nil {
		return
	}
	if p.bytes < Whole {
		if g.served.Add(uint64(p.bytes)); p.class != Write && p.class != Urgent {
			g.others.Add(uint64(p.bytes))
		}
	}
	open, now := p.Open(), g.now()
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.cost > g.window.Load() && p.class != Urgent {
		g.rested[p.class] = now + min(now-p.since, restMax)
	}
	for g.inFlight.Add(-p.cost); g.waiting > 0; {
		c := g.next()
		if !open && !g.fits(g.waiters[c][0].cost) {
			return
		}
		g.release(c, 0)
	}
}

// next returns the class whose turn it is. Some class must have waiters. mu must be held.
func (g *Gate) next() Class {
	best := classes
	for c := range classes {
		if len(g.waiters[c]) > 0 && (best == classes || g.turn[c] < g.turn[best]) {
			best = c
		}
	}
	return best
}

// Others returns the bytes that have passed, without the writes that follow from commits.
func (g *Gate) Others() uint64 { return g.others.Load() }

// Stats describes a Gate.
type Stats struct {
	// WindowBytes is 0 while the gate is open.
	WindowBytes int64
	// Reads and Background are the times for which the requests of class Fetch, and all others, have waited.
	Reads, Background time.Duration
}

// Stats returns the present state.
func (g *Gate) Stats() (s Stats) {
	if g == nil {
		return s
	}
	if !g.Lane(Fetch).Open() {
		s.WindowBytes = g.window.Load()
	}
	s.Reads = time.Duration(g.waited[Fetch].Load())
	for c := Fetch + 1; c < classes; c++ {
		s.Background += time.Duration(g.waited[c].Load())
	}
	return s
}
