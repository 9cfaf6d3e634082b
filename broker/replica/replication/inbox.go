package replication

import (
	"sync"
	"sync/atomic"
)

// How a writer sleeps, which decides about the events that wake it.
const (
	awake      uint32 = iota
	sleepDeep         // every event wakes it
	sleepMarks        // moved high watermarks do not: it wakes up for them at a set time
	sleepFull         // new batches do not either, because the window is full
)

// inbox collects events for a state machine. Its lock is a leaf lock: it may be taken under any other.
type inbox[T any] struct {
	mu     sync.Mutex
	list   []T
	spare  []T
	asleep atomic.Uint32
	outlet atomic.Pointer[outlet] // that a bell flushes
	notify atomic.Pointer[func()]
}

// put adds an item.
func (b *inbox[T]) put(item T) {
	b.mu.Lock()
	b.list = append(b.list, item)
	b.mu.Unlock()
}

// empty reports whether there are no items.
func (b *inbox[T]) empty() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.list) == 0
}

// take returns all items; they are valid until the next call.
func (b *inbox[T]) take() []T {
	b.mu.Lock()
	defer b.mu.Unlock()
	clear(b.spare)
	b.list, b.spare = b.spare[:0], b.list
	return b.spare
}

// sleep records that the writer sleeps. It returns false if there are items, which the writer must process first.
func (b *inbox[T]) sleep(how uint32) bool {
	b.asleep.Store(how)
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.list) > 0 {
		b.asleep.Store(awake)
		return false
	}
	return true
}

// wake wakes a writer that sleeps in a way up to upTo.
func (b *inbox[T]) wake(upTo uint32) {
	how := b.asleep.Load()
	if how == awake || how > upTo {
		return
	}
	if b.asleep.CompareAndSwap(how, awake) {
		if f := b.notify.Load(); f != nil {
			(*f)()
		}
	}
}
