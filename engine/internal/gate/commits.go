package gate

import (
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/capacity"
)

const (
	// slack is the least time for which other work may delay a commit. It covers the threads that wake up between two requests.
	slack = 2 * time.Millisecond
	// majority is the number of slow or fast commits that decides, so that a stall of the host does not.
	majority = 4
	// earnedMax is enough for huge pages to fill a device.
	earnedMax = 4 * PieceMax

	// Commits are frequent if they come within gapMax of each other. The gate then stays shut for holdGaps such gaps, within these bounds.
	gapMax           = 1500 * time.Millisecond
	holdGaps         = 4
	holdMin, holdMax = 200 * time.Millisecond, 2 * time.Second
)

// commits is what a Gate knows of the commits of its device.
type commits struct {
	until atomic.Int64 // Gate.now at which the gate opens wide
	// earned is a window beside which commits have stayed quick. It exceeds the model's on a device that serves them beside its queue.
	earned atomic.Int64
	cut    atomic.Bool // the window has limited a request since the last verdict

	lastSince, lastTook atomic.Int64 // of the commit that has ended last

	judging    sync.Mutex // guards the rest; a commit that finds it taken is not judged
	last       time.Duration
	slow, fast int
}

// Commit is a commit in flight.
type Commit = capacity.Request

// Begin notes that a commit of this size goes to the device. End must follow, unless the device fails.
func (g *Gate) Begin(bytes int) Commit {
	if g == nil {
		return Commit{}
	}
	return g.model.Begin(capacity.Commits, bytes)
}

// Drop ends a commit that says nothing about the device, or for which no client has waited.
func (g *Gate) Drop(c Commit) {
	if g != nil {
		g.model.Drop(c)
	}
}

// End notes that a commit is done.
func (g *Gate) End(c Commit) {
	if g == nil {
		return
	}
	now := g.model.End(c)
	g.lastSince.Store(int64(c.Since()))
	g.lastTook.Store(int64(now - c.Since()))
	if !g.judging.TryLock() {
		return
	}
	defer g.judging.Unlock()
	if gap := max(c.Since()-g.last, 0); gap < gapMax && !off.Load() {
		g.until.Store(max(g.until.Load(), int64(now+min(max(holdGaps*gap, holdMin), holdMax))))
	}
	g.last = now
	if beside := g.inFlight.Load() > 0 || time.Duration(g.leftAt.Load()) > c.Since(); beside && !g.model.Probing(capacity.Others) {
		g.judge(now - c.Since())
	}
}

// judge takes the time of a commit beside other work. judging must be held.
func (g *Gate) judge(took time.Duration) {
	if took > min(g.model.Latency(capacity.Others), slack)+slack {
		g.slow++
	} else {
		g.fast++
	}
	switch {
	case g.slow == majority:
		g.earned.Store(g.earned.Load() * 3 / 4)
	case g.fast < majority:
		return
	case g.cut.Load():
		g.earned.Store(min(g.window()*5/4, earnedMax))
	}
	g.slow, g.fast = 0, 0
	g.cut.Store(false)
}

// window returns the bytes of other work that may be in flight outside of a probe. Bulk producers leave it a quarter of the device or more.
func (g *Gate) window() int64 {
	latency := g.model.Latency(capacity.Others)
	return max(g.model.Limit(capacity.Others, latency+max(latency, slack)), g.model.InFlight(capacity.Commits)/3, g.earned.Load(), pieces*pieceMin)
}
