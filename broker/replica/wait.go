package replica

import (
	"sync"
	"time"
)

// AckWaiter is called when its records are acknowledged, or with an error if they will not be, or not in time. The
// call runs on the thread that found out; driver reports whether that is the driver thread of the log's shard.
type AckWaiter interface {
	Acked(tag int, err error, driver bool)
}

// CollectedWaiter is an AckWaiter that finishes on another thread. After a follower's acknowledgement, AckedInto is called in
// place of a successful Acked.
type CollectedWaiter interface {
	AckedInto(*Collection)
}

// Collection holds the waiters that a frame of acknowledgements has satisfied, so that they reach each thread as one list.
// The zero value is empty. Not safe for concurrent use.
type Collection struct {
	// Outbox is set by the first CollectedWaiter, and used by all.
	Outbox interface{ Post() }
}

// Post hands the collected waiters to their threads.
func (c *Collection) Post() {
	if c.Outbox != nil {
		c.Outbox.Post()
	}
}

// atOnceWaiter waits for the leader's own device in place of w, and then requires that all in-sync replicas have the
// records too (Acks.AtOnce).
type atOnceWaiter struct {
	p    *Partition
	w    AckWaiter
	need int64
}

// Acked implements AckWaiter.
func (h *atOnceWaiter) Acked(tag int, err error, driver bool) {
	if err == nil && h.p.HighWatermark() < h.need {
		err = ErrTimedOut
	}
	h.w.Acked(tag, err, driver)
}

// ProgressWaiter is called once when the high watermark of a partition, or its last stable offset, has moved.
type ProgressWaiter interface {
	Progressed()
}

// watchList holds watchers until the next move.
type watchList struct {
	waiting []ProgressWaiter
	spare   []ProgressWaiter       // kept buffer for the next waiting
	index   map[ProgressWaiter]int // of each watcher in waiting
}

// add adds a watcher, unless it is in the list.
func (l *watchList) add(w ProgressWaiter) {
	if _, has := l.index[w]; has {
		return
	}
	if l.index == nil {
		l.index = map[ProgressWaiter]int{}
	}
	l.index[w] = len(l.waiting)
	l.waiting = append(l.waiting, w)
}

// take returns the watchers, nil if there are none. They must be called without the partition's lock.
func (l *watchList) take() []ProgressWaiter {
	if len(l.waiting) == 0 {
		return nil
	}
	watchers := l.waiting
	for _, w := range watchers {
		delete(l.index, w) // clear would take as long as the list has ever been
	}
	l.waiting, l.spare = l.spare[:0], nil
	return watchers
}

// giveBack keeps the buffer that take returned for later watchers.
func (l *watchList) giveBack(watchers []ProgressWaiter) {
	if l.spare == nil && watchers != nil {
		l.spare = watchers[:0]
	}
}

// remove removes one watcher, if it is in the list.
func (l *watchList) remove(w ProgressWaiter) {
	i, has := l.index[w]
	if !has {
		return
	}
	last := len(l.waiting) - 1
	l.waiting[i] = l.waiting[last]
	l.index[l.waiting[i]] = i
	delete(l.index, w)
	l.waiting[last] = nil
	l.waiting = l.waiting[:last]
}

// progressed calls watchers and removes them from the slice.
func progressed(watchers []ProgressWaiter) {
	for i, w := range watchers {
		watchers[i] = nil
		w.Progressed()
	}
}

type waitEntry struct {
	need     int64         // acknowledged once the awaited end is at least this offset
	deadline int64         // in nanoseconds of the Set's clock; 0 means none
	timeout  time.Duration // Acks.Timeout
	tag      int
	w        AckWaiter
}

// waitList holds waiters, ordered by need.
type waitList struct {
	entries []waitEntry
	head    int // entries[:head] have been taken
}

// add queues e. Appends have rising needs; only the answer to a duplicate may belong before the end.
func (l *waitList) add(e waitEntry) {
	if l.head > 0 && l.head == len(l.entries) {
		l.entries, l.head = l.entries[:0], 0
	}
	l.entries = append(l.entries, e)
	for i := len(l.entries) - 1; i > l.head && l.entries[i-1].need > e.need; i-- {
		l.entries[i-1], l.entries[i] = l.entries[i], l.entries[i-1]
	}
}

func (l *waitList) empty() bool { return l.head == len(l.entries) }

func (l *waitList) endsWith(e waitEntry) bool {
	return l.head < len(l.entries) && l.entries[len(l.entries)-1] == e
}

// take moves the waiters that need at most end to dst.
func (l *waitList) take(end int64, dst []waitEntry) []waitEntry {
	n := l.head
	for n < len(l.entries) && l.entries[n].need <= end {
		n++
	}
	dst = append(dst, l.entries[l.head:n]...)
	clear(l.entries[l.head:n])
	l.head = n
	if l.head > 64 && l.head*2 > len(l.entries) {
		l.entries = l.entries[:copy(l.entries, l.entries[l.head:])]
		l.head = 0
	}
	return dst
}

// all moves all waiters to dst.
func (l *waitList) all(dst []waitEntry) []waitEntry {
	dst = append(dst, l.entries[l.head:]...)
	clear(l.entries)
	l.entries, l.head = l.entries[:0], 0
	return dst
}

// expired moves the waiters whose deadline has passed to dst. progress is the last time at which the records were still on their way.
func (l *waitList) expired(now, progress int64, dst []waitEntry) []waitEntry {
	kept := l.entries[:l.head]
	for _, e := range l.entries[l.head:] {
		if e.timeout > 0 {
			e.deadline = max(e.deadline, progress+int64(e.timeout))
		}
		if e.deadline != 0 && e.deadline <= now {
			dst = append(dst, e)
		} else {
			kept = append(kept, e)
		}
	}
	clear(l.entries[len(kept):])
	l.entries = kept
	return dst
}

// waiters are entries that were taken from a partition's lists. They must be called without its lock.
type waiters struct {
	entries []waitEntry
	into    *Collection      // nil: each is called by itself
	woken   []ProgressWaiter // those that marks have woken
}

var waitersPool = sync.Pool{New: func() any { return new(waiters) }}

func takeWaiters() *waiters { return waitersPool.Get().(*waiters) }

// call calls all waiters and returns w to the pool.
func (w *waiters) call(err error, driver bool) {
	for _, e := range w.entries {
		if w.into != nil {
			if c, ok := e.w.(CollectedWaiter); ok {
				c.AckedInto(w.into)
				continue
			}
		}
		e.w.Acked(e.tag, err, driver)
	}
	progressed(w.woken)
	clear(w.entries)
	w.entries, w.woken, w.into = w.entries[:0], w.woken[:0], nil
	waitersPool.Put(w)
}

// Watch makes the partition call w.Progressed once when the high watermark moves from seen. It returns false, and
// calls nothing later, if that has already moved or the partition serves nothing.
func (p *Partition) Watch(w ProgressWaiter, seen int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hw.Load() != seen || !p.state.hasRole() {
		return false
	}
	p.watchers.add(w)
	return true
}

// WatchStable is Watch for the last stable offset, for consumers with read_committed.
func (p *Partition) WatchStable(w ProgressWaiter, seen int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.LastStableOffset() != seen || !p.state.hasRole() {
		return false
	}
	p.stableWatchers.add(w)
	return true
}

// WakeWatchers calls all watchers and marks all registrations, although no offset has moved.
func (p *Partition) WakeWatchers() {
	p.mu.Lock()
	p.due.stableMoved = true
	p.registered.noteChange()
	p.unlockAndAnswer(true, takeWaiters(), nil, false)
}

// Unwatch cancels a Watch or WatchStable that has not been answered. Otherwise it does nothing.
func (p *Partition) Unwatch(w ProgressWaiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watchers.remove(w)
	p.stableWatchers.remove(w)
}
