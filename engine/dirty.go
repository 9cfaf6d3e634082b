package engine

import (
	"container/heap"
	"slices"
	"sync"
	"sync/atomic"
)

// dirtyLogs has the logs of a shard that a checkpoint must still cover, so that a round visits no others.
//
// Invariant: once the directory is open, a log is among the arrivals or in the heap exactly while its dirtyLSN is not 0. The dirtyLSN of
// such a log changes only under both Log.mu and mu, so either lock is enough to read it.
type dirtyLogs struct {
	arrivals atomic.Pointer[Log] // a stack of logs that are not in the heap yet; appends push without a lock

	mu   sync.Mutex // inner to Log.mu and Engine.mu
	heap dirtyHeap
	due  []*Log // whose CheckpointDue is set, or was at the last round
}

// dirtyPlace is a log's place in dirtyLogs. dirtyLogs.mu guards it, except for the write of next before a push.
type dirtyPlace struct {
	next  *Log  // among the arrivals
	index int32 // in the heap, while the log is there
	due   bool
}

// reset makes the sets those of logs as recovery has left them.
func (d *dirtyLogs) reset(logs []*Log) {
	d.arrivals.Store(nil)
	d.heap, d.due = nil, nil
	for _, l := range logs {
		l.dirty = dirtyPlace{}
		if l.dirtyLSN != 0 {
			d.add(l)
		}
		if l.stable.CheckpointDue.Load() {
			d.addDue(l)
		}
	}
}

// add takes a log whose dirtyLSN was 0 until now. Log.mu must be held.
func (d *dirtyLogs) add(l *Log) {
	for {
		if l.dirty.next = d.arrivals.Load(); d.arrivals.CompareAndSwap(l.dirty.next, l) {
			return
		}
	}
}

// addDue takes a log after its CheckpointDue was set.
func (d *dirtyLogs) addDue(l *Log) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !l.dirty.due {
		l.dirty.due, d.due = true, append(d.due, l)
	}
}

// lock takes mu, and moves the arrivals into the heap.
func (d *dirtyLogs) lock() {
	d.mu.Lock()
	for l := d.arrivals.Swap(nil); l != nil; {
		heap.Push(&d.heap, l)
		l, l.dirty.next = l.dirty.next, nil
	}
}

// set changes the dirtyLSN of a log. Log.mu must be held.
func (d *dirtyLogs) set(l *Log, lsn uint64) {
	d.lock()
	defer d.mu.Unlock()
	if l.dirtyLSN != 0 {
		heap.Remove(&d.heap, int(l.dirty.index))
	}
	if l.dirtyLSN = lsn; lsn != 0 {
		heap.Push(&d.heap, l)
	}
}

// oldest returns the lowest dirtyLSN, or most if that is lower.
func (d *dirtyLogs) oldest(most uint64) uint64 {
	d.lock()
	defer d.mu.Unlock()
	if len(d.heap) == 0 {
		return most
	}
	return min(most, d.heap[0].dirtyLSN)
}

// moreThan reports whether more than n logs have uncovered records at or below limit.
func (d *dirtyLogs) moreThan(n int, limit uint64) bool {
	d.lock()
	defer d.mu.Unlock()
	return !d.heap.each(0, limit, func(*Log) bool { n--; return n >= 0 })
}

// toCover returns the logs that have uncovered records at or below limit or whose CheckpointDue is set, in order of creation.
func (d *dirtyLogs) toCover(limit uint64) []*Log {
	d.pruneDue()
	d.lock()
	logs := slices.Clone(d.due)
	d.heap.each(0, limit, func(l *Log) bool {
		logs = append(logs, l)
		return true
	})
	d.mu.Unlock()
	slices.SortFunc(logs, byCreation)
	return slices.Compact(logs)
}

// pruneDue removes the logs whose CheckpointDue a round has cleared.
func (d *dirtyLogs) pruneDue() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.due = slices.DeleteFunc(d.due, func(l *Log) bool {
		l.dirty.due = l.stable.CheckpointDue.Load()
		return !l.dirty.due
	})
}

// dirtyHeap implements heap.Interface. The log with the lowest dirtyLSN is first.
type dirtyHeap []*Log

func (h dirtyHeap) Len() int           { return len(h) }
func (h dirtyHeap) Less(i, j int) bool { return h[i].dirtyLSN < h[j].dirtyLSN }

func (h dirtyHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].dirty.index, h[j].dirty.index = int32(i), int32(j)
}

func (h *dirtyHeap) Push(x any) {
	l := x.(*Log)
	l.dirty.index, *h = int32(len(*h)), append(*h, l)
}

func (h *dirtyHeap) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return l
}

// each calls visit for the logs from index i down whose dirtyLSN is at most limit. It returns false as soon as visit does.
func (h dirtyHeap) each(i int, limit uint64, visit func(*Log) bool) bool {
	if i >= len(h) || h[i].dirtyLSN > limit {
		return true
	}
	return visit(h[i]) && h.each(2*i+1, limit, visit) && h.each(2*i+2, limit, visit)
}
