package group

import (
	"container/heap"
	"time"
)

// timer is one deadline of a machine. index is its position in the heap, -1 if it is not armed.
type timer struct {
	at    time.Time
	seq   uint64 // order of arming, in which timers with equal deadlines fire
	index int
	fire  func(*Machine)
}

// timers is a heap of the armed timers. The zero value is ready for use.
type timers struct {
	armed []*timer
	seq   uint64
}

func newTimer(fire func(*Machine)) *timer { return &timer{index: -1, fire: fire} }

// arm sets a timer's deadline, even if it is armed already.
func (t *timers) arm(x *timer, at time.Time) {
	t.seq++
	x.at, x.seq = at, t.seq
	if x.index < 0 {
		heap.Push(t, x)
		return
	}
	heap.Fix(t, x.index)
}

func (t *timers) disarm(x *timer) {
	if x.index >= 0 {
		heap.Remove(t, x.index)
	}
}

// next returns the earliest deadline, false if there is none.
func (t *timers) next() (time.Time, bool) {
	if len(t.armed) == 0 {
		return time.Time{}, false
	}
	return t.armed[0].at, true
}

// due removes and returns a timer whose deadline has passed, or nil. It ignores timers that were armed after upTo, so
// that a timer that arms itself again at once cannot keep Tick busy for ever.
func (t *timers) due(now time.Time, upTo uint64) *timer {
	if len(t.armed) == 0 || t.armed[0].at.After(now) || t.armed[0].seq > upTo {
		return nil
	}
	return heap.Pop(t).(*timer)
}

// The methods of heap.Interface.

func (t *timers) Len() int { return len(t.armed) }

func (t *timers) Less(i, j int) bool {
	a, b := t.armed[i], t.armed[j]
	if a.at.Equal(b.at) {
		return a.seq < b.seq
	}
	return a.at.Before(b.at)
}

func (t *timers) Swap(i, j int) {
	t.armed[i], t.armed[j] = t.armed[j], t.armed[i]
	t.armed[i].index, t.armed[j].index = i, j
}

// Push implements heap.Interface.
func (t *timers) Push(x any) {
	y := x.(*timer)
	y.index = len(t.armed)
	t.armed = append(t.armed, y)
}

// Pop implements heap.Interface.
func (t *timers) Pop() any {
	last := len(t.armed) - 1
	x := t.armed[last]
	t.armed[last] = nil
	t.armed = t.armed[:last]
	x.index = -1
	return x
}
