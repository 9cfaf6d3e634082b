package gate

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/capacity"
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
	// Awaited is the class of writes for which producers wait already. They are measured, and never held.
	Awaited = classes
)

// weights are the shares of the classes that wait.
var weights = [classes]uint64{Fetch: 8, Urgent: 64, Write: 8, Copy: 2, Free: 2, Check: 1}

const (
	// CostMin is what a request counts for at least, since a device also limits their number.
	CostMin = 32 << 10
	// Flush is the size of a flush, which counts for CostMin and says nothing about the device.
	Flush = 0
	// Whole is the size of a request whose cost is not known, such as a discard. It exceeds every window.
	Whole = 1 << 30
	// PieceMax is the size of a request while the gate is wide open, which is a huge page.
	PieceMax = 2 << 20
	// singleMax bounds Lane.Single, because the estimates are too high after a stall.
	singleMax = 8 * PieceMax
	// pieceMin is the least size into which work is cut outside of a probe.
	pieceMin = 128 << 10
	// pieces is the number of requests that fill the window, so that the device need not wait for their callers. A probe has as many, and
	// so takes as many seeks. A window of twice its time then has pieces that are worth their seeks.
	pieces = 2
	// waitMax bounds the wait behind a request that hangs. It is far below the time after which a directory goes offline.
	waitMax = 2 * time.Second
	// restMax bounds the rest after a request that was larger than the window.
	restMax = 100 * time.Millisecond
)

// Gate is the gate of one device.
type Gate struct {
	began time.Time
	model *capacity.Model
	seeks atomic.Bool
	commits

	inFlight atomic.Int64 // cost of the passes; changed under mu
	leftAt   atomic.Int64 // when the last of them has left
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
	g.model, g.last = capacity.New(g.now), -gapMax
	g.until.Store(int64(-holdMax))
	return g
}

func (g *Gate) now() time.Duration { return time.Since(g.began) }

// Model returns what is known of the device.
func (g *Gate) Model() *capacity.Model {
	if g == nil {
		return nil
	}
	return g.model
}

// NoteSeeks tells the gate that its device is known to seek. A second request in flight would gain nothing there, and cost a seek.
func (g *Gate) NoteSeeks() {
	if g != nil {
		g.seeks.Store(true)
	}
}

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

// Open reports whether requests pass without limits, because the device has no frequent commits. A slow one in flight keeps the gate shut.
func (l Lane) Open() bool {
	if l.g == nil || l.class == Awaited {
		return true
	}
	late := l.g.now() - time.Duration(l.g.until.Load())
	return late >= holdMax || late >= 0 && !l.g.model.Busy(capacity.Commits)
}

// scarceRate is the rate below which a device's bytes cost more than the CPU time for reading them in small pages.
const scarceRate = 400e6

// Scarce reports whether it pays to read no more than is needed now. It does not if further bytes save a seek.
func (l Lane) Scarce() bool { return l.g != nil && !l.g.seeks.Load() && l.g.model.Rate() < scarceRate }

// Piece returns the size of the caller's next request. It may take all of the window if it is urgent, or if the device seeks. So may
// a huge page, which saves CPU time, if it does not delay commits. Other pieces take no Long time, because readers wait for each
// other's.
func (l Lane) Piece() int {
	if l.Open() {
		return PieceMax
	}
	m, window := l.g.model, l.g.window()
	switch {
	case m.Probing(capacity.Others):
		return capacity.ProbeBytes
	case l.class == Urgent, l.g.seeks.Load(), window >= PieceMax && (l.g.earned.Load() >= PieceMax || m.Latency(capacity.Others) < slack):
	default:
		window = min(window/pieces, max(m.Limit(capacity.Others, capacity.Long), pieceMin))
	}
	return int(min(window-window%capacity.ProbeBytes, PieceMax))
}

// Single returns the size that a caller with only one request in flight needs to get half of the device's rate, or more while the lane
// is open. It exceeds Piece only if the latency is long.
func (l Lane) Single() int {
	m := l.g.Model()
	bytes := m.Limit(capacity.Others, m.Latency(capacity.Others))
	switch {
	case l.Open():
		bytes *= 2
	case m.Probing(capacity.Others):
		return 0
	}
	return int(min(bytes-bytes%capacity.ProbeBytes, singleMax))
}

// Pass is the permission for one request. Its holder must call Leave once, when the device has served the request.
type Pass struct {
	Lane
	cost    int64 // 0 if the gate was open
	request capacity.Request
}

// begin returns the pass of a request that goes to the device now.
func (l Lane) begin(bytes int, cost int64) Pass {
	if l.g == nil {
		return Pass{}
	}
	if bytes >= Whole {
		bytes = 0
	}
	if cost == 0 && l.class != Awaited {
		l.g.model.Abandon(capacity.Others)
	}
	return Pass{l, cost, l.g.model.Begin(capacity.Others, bytes)}
}

// Shrink says that the device gets only so many bytes of the request. Another read may have loaded the rest while this one waited.
func (p Pass) Shrink(bytes int) Pass {
	if p.g != nil {
		p.request = p.g.model.Shrink(p.request, bytes)
	}
	return p
}

// TryEnter returns a Pass if the request may begin at once.
func (l Lane) TryEnter(bytes int) (Pass, bool) {
	if l.Open() {
		return l.begin(bytes, 0), true
	}
	g := l.g
	g.mu.Lock()
	defer g.mu.Unlock()
	cost := g.arrive(bytes)
	if g.now() < g.rested[l.class] || !l.takeRoom(cost) {
		return Pass{}, false
	}
	return l.begin(bytes, cost), true
}

// Enter waits until a request of this size may begin.
func (l Lane) Enter(bytes int) Pass {
	if l.Open() {
		return l.begin(bytes, 0)
	}
	g, arrived := l.g, l.g.now()
	g.mu.Lock()
	if rest := g.rested[l.class] - arrived; rest > 0 {
		g.mu.Unlock()
		time.Sleep(rest)
		g.mu.Lock()
	}
	cost := g.arrive(bytes)
	if l.takeRoom(cost) {
		g.mu.Unlock()
	} else {
		l.queue(cost)
	}
	p := l.begin(bytes, cost)
	waited := p.request.Since() - arrived
	if g.waited[l.class].Add(int64(waited)); l.held != nil {
		*l.held += waited
	}
	return p
}

// arrive returns the cost of a request. It begins a probe if one is due, the request can be measured, and the window matters to it.
// mu must be held.
func (g *Gate) arrive(bytes int) (cost int64) {
	if bytes != Flush && bytes < Whole && (bytes >= pieceMin || g.waiting > 0) {
		g.model.Probe(capacity.Others, 0)
	}
	return int64(max(bytes, CostMin))
}

// takeRoom lets a request pass if it fits and overtakes none. mu must be held.
func (l Lane) takeRoom(cost int64) bool {
	g := l.g
	if g.waiting > 0 || !g.fits(cost) {
		g.cut.Store(true)
		return false
	}
	g.admit(l.class, cost)
	return true
}

// fits reports whether the window has room for most of a request.
func (g *Gate) fits(cost int64) bool {
	inFlight := g.inFlight.Load()
	if g.model.Probing(capacity.Others) {
		return inFlight == 0 || inFlight+cost <= max(pieces*capacity.ProbeBytes, g.model.ProbeLimit(capacity.Others))
	}
	return inFlight == 0 || inFlight+cost/2 < g.window()
}

// admit counts a pass. mu must be held.
func (g *Gate) admit(c Class, cost int64) {
	if g.inFlight.Add(cost); cost >= pieceMin {
		g.cut.Store(true)
	}
	g.current = max(g.current, g.turn[c])
	g.turn[c] = g.current + uint64(min(cost, PieceMax))/weights[c]
}

// queue waits until dispatch has admitted a request, or for waitMax. It unlocks mu, which must be held.
func (l Lane) queue(cost int64) {
	g, w := l.g, &waiter{cost, make(chan struct{})}
	g.waiters[l.class] = append(g.waiters[l.class], w)
	g.waiting++
	g.dispatch(false)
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
	now := g.model.End(p.request)
	if p.class == Write || p.class == Urgent || p.class == Awaited {
		g.model.Copied(p.request.Bytes())
	}
	if p.cost == 0 {
		return
	}
	open := p.Open()
	g.mu.Lock()
	defer g.mu.Unlock()
	if p.cost > g.window() && p.class != Urgent {
		g.rested[p.class] = now + min(now-p.request.Since(), restMax)
	}
	g.inFlight.Add(-p.cost)
	g.leftAt.Store(int64(now))
	g.dispatch(open)
}

// dispatch admits the waiters that fit, or all of them. mu must be held.
func (g *Gate) dispatch(all bool) {
	for g.waiting > 0 {
		c, i := g.next()
		if !all && !g.fits(g.waiters[c][i].cost) {
			return
		}
		g.release(c, i)
	}
}

// next returns the waiter whose turn it is. During a probe, its small pieces overtake those that were cut before, unless those would
// then wait for several Long latencies. Some class must have waiters. mu must be held.
func (g *Gate) next() (best Class, at int) {
	best = classes
	for c := range classes {
		if g.model.Probing(capacity.Others) && g.model.Latency(capacity.Others) < capacity.Long {
			if i := slices.IndexFunc(g.waiters[c], func(w *waiter) bool { return w.cost == capacity.ProbeBytes }); i >= 0 {
				return c, i
			}
		}
		if len(g.waiters[c]) > 0 && (best == classes || g.turn[c] < g.turn[best]) {
			best = c
		}
	}
	return best, 0
}

// Stats describes a Gate.
type Stats struct {
	// WindowBytes is 0 while the gate is open.
	WindowBytes int64
	// Reads and Background are the times for which the requests of class Fetch, and all others, have waited.
	Reads, Background time.Duration
	// Starves means that reads wait although the device is idle.
	Starves bool
}

// Stats returns the present state.
func (g *Gate) Stats() (s Stats) {
	if g == nil {
		return s
	}
	if !g.Lane(Fetch).Open() {
		s.WindowBytes = g.window()
	}
	g.mu.Lock()
	s.Starves = len(g.waiters[Fetch]) > 0 && g.model.Idle()
	g.mu.Unlock()
	s.Reads = time.Duration(g.waited[Fetch].Load())
	for c := Fetch + 1; c < classes; c++ {
		s.Background += time.Duration(g.waited[c].Load())
	}
	return s
}

// State is what a device has done for commits and passes.
type State struct {
	// Served counts the bytes that it has read and written.
	Served uint64
	// Busy is set while it has a request other than a commit.
	Busy bool
	// CommitAge is the time since the commit that has ended last began, and CommitTook its length. That is 0 before the first.
	CommitAge, CommitTook time.Duration
}

// State returns the present state.
func (g *Gate) State() State {
	if g == nil {
		return State{}
	}
	return State{g.model.Served(), g.model.Busy(capacity.Others), g.now() - time.Duration(g.lastSince.Load()), time.Duration(g.lastTook.Load())}
}
