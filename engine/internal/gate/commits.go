package gate

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A commit alone takes the device's latency, and the time for the bytes of all commits that are in flight beside it. One that overlaps
// other work may take the latency again, half of that time, and slack. The window shrinks while most take longer, and otherwise grows
// while it is the limit. So small commits keep the window small, and bulk producers leave about a third of the device to other work.
const (
	slack = 2 * time.Millisecond
	// majority is the number of slow or fast commits that decides, so that a stall of the host does not.
	majority = 4

	windowMin = 256 << 10
	// windowMax is the window of a device that serves less in windowTime.
	windowMax  = 8 << 20
	windowTime = 20 * time.Millisecond

	// Commits are frequent if they come within gapMax of each other. The gate then stays shut for holdGaps such gaps, within these bounds.
	gapMax           = 1500 * time.Millisecond
	holdGaps         = 4
	holdMin, holdMax = 200 * time.Millisecond, 2 * time.Second

	// smallCommit bounds the commits that show the device's latency.
	smallCommit = 64 << 10
	// rateSpan is the least time over which the rate is measured.
	rateSpan = 50 * time.Millisecond

	// The first guesses for a device.
	firstLatency = time.Millisecond
	firstRate    = 100e6
)

// commits is what a Gate knows of the commits of its device.
type commits struct {
	submitted, completed atomic.Uint64 // bytes
	until                atomic.Int64  // Gate.now at which the gate opens wide
	window               atomic.Int64
	latency              atomic.Int64 // median time of the small commits that ran alone

	judging    sync.Mutex // guards the rest; a commit that finds it taken is not judged
	last       time.Duration
	alone      [9]time.Duration
	alones     int
	slow, fast int
	rate       float64 // most bytes a second that the device has served lately
	spanAt     time.Duration
	spanBytes  uint64
}

func (c *commits) init() {
	c.rate, c.last = firstRate, -gapMax
	c.latency.Store(int64(firstLatency))
	c.window.Store(windowMin)
}

// Commit is a commit in flight.
type Commit struct {
	bytes     int
	since     time.Duration
	completed uint64
	entered   uint64
	overlaps  bool
}

// Begin notes that a commit of this size goes to the device. End must follow, unless the device fails.
func (g *Gate) Begin(bytes int) Commit {
	if g == nil {
		return Commit{}
	}
	g.submitted.Add(uint64(bytes))
	return Commit{bytes, g.now(), g.completed.Load(), g.entered.Load(), g.inFlight.Load() > 0}
}

// Drop ends a commit that says nothing about the device, or for which no client has waited.
func (g *Gate) Drop(c Commit) {
	if g != nil {
		g.completed.Add(uint64(c.bytes))
	}
}

// End notes that a commit is done.
func (g *Gate) End(c Commit) {
	if g.Drop(c); g == nil || !g.judging.TryLock() {
		return
	}
	defer g.judging.Unlock()
	now := g.now()
	watched := c.since < time.Duration(g.until.Load()) // an open gate does not know of other work
	if gap := max(c.since-g.last, 0); gap < gapMax {
		g.until.Store(max(g.until.Load(), int64(now+min(max(holdGaps*gap, holdMin), holdMax))))
	}
	g.last = now
	g.measureRate(now)
	took, work := now-c.since, g.submitted.Load()-c.completed
	switch {
	case !watched:
	case c.overlaps || g.entered.Load() != c.entered:
		g.judge(took, time.Duration(float64(work)/g.rate*float64(time.Second)))
	case work <= smallCommit:
		g.noteAlone(took)
	}
}

// Latency returns the time that a small commit takes on the idle device.
func (g *Gate) Latency() time.Duration {
	if g == nil {
		return firstLatency
	}
	return time.Duration(g.latency.Load())
}

// noteAlone takes the time of a small commit that ran alone. judging must be held.
func (c *commits) noteAlone(took time.Duration) {
	c.alone[c.alones] = took
	if c.alones++; c.alones == len(c.alone) {
		slices.Sort(c.alone[:])
		c.latency.Store(int64(c.alone[len(c.alone)/2]))
		c.alones = 0
	}
}

// measureRate follows a higher rate at once. It follows a lower one slowly, and only while the device is the limit. judging must be held.
func (g *Gate) measureRate(now time.Duration) {
	span := now - g.spanAt
	if span < rateSpan {
		return
	}
	bytes := g.completed.Load() + g.served.Load()
	rate := float64(bytes-g.spanBytes) / span.Seconds()
	g.spanAt, g.spanBytes = now, bytes
	switch full := g.full.Swap(false); {
	case rate > g.rate:
		g.rate = rate
	case full:
		g.rate += (rate - g.rate) / 32
	}
}

// judge takes the time of a commit that has overlapped other work, and the time that the bytes of commits need. judging must be held.
func (g *Gate) judge(took, transfer time.Duration) {
	alone, allowed := g.Latency()+transfer, g.Latency()+slack+transfer/2
	if took > alone+allowed {
		g.slow++
	} else {
		g.fast++
	}
	window := g.window.Load()
	switch {
	case g.slow == majority:
		window = min(window*3/4, int64(g.rate*(alone+allowed).Seconds()))
	case g.fast < majority:
		return
	case g.limited.Load():
		window += window / 4
	}
	g.slow, g.fast = 0, 0
	g.limited.Store(false)
	g.window.Store(min(max(window, windowMin), max(windowMax, int64(g.rate*windowTime.Seconds()))))
}
