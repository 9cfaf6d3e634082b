package rush

import (
	"container/list"
	"sync"
	"time"
)

// overdue is the wait after which the oldest callers get every other turn, so that newer ones cannot starve them.
const overdue = 2 * time.Second

// Gate limits how many callers work at a time. Urgent callers pass first, in the order of their arrival. Of the others the
// newest passes first, unless the oldest is overdue and has its turn. It is safe for concurrent use.
type Gate struct {
	mu             sync.Mutex
	free           int       // places; above 0 only if no caller waits
	urgent, others list.List // of *waiter, the oldest in front
	oldestLast     bool      // the last of the others that passed was the oldest
}

type waiter struct {
	since  time.Time
	passed chan struct{} // closed under Gate.mu
}

// NewGate returns a gate with a number of places.
func NewGate(places int) *Gate { return &Gate{free: places} }

// Enter waits for a place, which the caller must give back with Leave. It returns false, and takes no place, if quit is
// closed during the wait.
func (g *Gate) Enter(urgent bool, quit <-chan struct{}) bool {
	g.mu.Lock()
	if g.free > 0 {
		g.free--
		g.mu.Unlock()
		return true
	}
	queue, w := &g.others, &waiter{since: time.Now(), passed: make(chan struct{})}
	if urgent {
		queue = &g.urgent
	}
	place := queue.PushBack(w)
	g.mu.Unlock()
	select {
	case <-w.passed:
		return true
	case <-quit:
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-w.passed:
		g.handOn()
	default:
		queue.Remove(place)
	}
	return false
}

// Leave gives a place back.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.handOn()
}

// Waiting returns the number of callers that wait for a place.
func (g *Gate) Waiting() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.urgent.Len() + g.others.Len()
}

// handOn gives a place to the next caller. mu must be held.
func (g *Gate) handOn() {
	switch {
	case g.urgent.Len() > 0:
		pass(&g.urgent, g.urgent.Front())
	case g.others.Len() == 0:
		g.free++
	case !g.oldestLast && time.Since(g.others.Front().Value.(*waiter).since) >= overdue:
		g.oldestLast = true
		pass(&g.others, g.others.Front())
	default:
		g.oldestLast = false
		pass(&g.others, g.others.Back())
	}
}

func pass(queue *list.List, place *list.Element) { close(queue.Remove(place).(*waiter).passed) }
