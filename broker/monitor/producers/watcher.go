package producers

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine"
	"millrace/netpoll"
)

// The lengths that a window may have.
const (
	WindowMin = 100 * time.Millisecond
	WindowMax = time.Minute
)

// windowsMax limits the windows that are open on one broker.
const windowsMax = 8

// Options are the parts of a broker that a Watcher reads.
type Options struct {
	NodeID int32
	Loops  []*netpoll.Loop
	Shards []*engine.Shard
	// Stats returns the counters of all shards.
	Stats func() engine.Stats
	// Partitions returns the number of a topic's partitions, or 0 if there is no such topic.
	Partitions func(topic string) int
}

// Watcher has the open windows of a broker. It is safe for concurrent use.
type Watcher struct {
	o    Options
	open atomic.Pointer[[]*window] // nil while there is none; the slice is never modified
	mu   sync.Mutex                // held to replace open

	life context.Context
	stop context.CancelFunc
}

// New returns a Watcher without a window.
func New(o Options) *Watcher {
	w := &Watcher{o: o}
	w.life, w.stop = context.WithCancel(context.Background())
	return w
}

// Watched reports whether a window is open. Only then does a request need a Trace.
func (w *Watcher) Watched() bool { return w.open.Load() != nil }

var traces = sync.Pool{New: func() any { return new(Trace) }}

// Begin returns the Trace of a request that has just arrived.
func (w *Watcher) Begin(r Request) *Trace {
	t := traces.Get().(*Trace)
	t.w, t.request, t.began = w, r, time.Now()
	return t
}

// Stop ends all windows, and the contexts of UntilStop. The broker calls it when it begins to shut down.
func (w *Watcher) Stop() { w.stop() }

// UntilStop returns a context that also ends with Stop.
func (w *Watcher) UntilStop(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	forget := context.AfterFunc(w.life, cancel)
	return ctx, func() { forget(); cancel() }
}

// Stopped reports whether Stop was called. A context of UntilStop ends a moment later.
func (w *Watcher) Stopped() bool { return w.life.Err() != nil }

// CheckLength returns an error if a window cannot have this length.
func CheckLength(length time.Duration) error {
	if length < WindowMin || length > WindowMax {
		return fmt.Errorf("producers can be watched for %v to %v, not for %v", WindowMin, WindowMax, length)
	}
	return nil
}

// Watch observes the broker for a time, or until ctx ends. It blocks.
func (w *Watcher) Watch(ctx context.Context, length time.Duration) Observation {
	ctx, cancel := w.UntilStop(ctx)
	defer cancel()
	ctx, over := context.WithTimeout(ctx, min(length, WindowMax))
	defer over()
	s := newSampler(ctx, &w.o)
	win := newWindow(len(w.o.Loops))
	if !w.add(win) {
		return w.refusal(fmt.Sprintf("is being watched %d times already", windowsMax))
	}
	s.run(ctx, win.written)
	w.remove(win)
	if w.life.Err() != nil {
		return w.refusal("shuts down")
	}
	o := Observation{Length: time.Since(win.began), Node: s.node()}
	o.Usages, o.Unlisted = combine(win.usages())
	o.Unlisted += win.unlisted.Load()
	for i := range o.Usages {
		o.Usages[i].TopicPartitions = w.o.Partitions(o.Usages[i].Topic)
	}
	return o
}

func (w *Watcher) refusal(why string) Observation {
	return Observation{Node: Node{ID: w.o.NodeID}, Refusal: why}
}

// windows returns a copy of the open windows.
func (w *Watcher) windows() []*window {
	if open := w.open.Load(); open != nil {
		return slices.Clone(*open)
	}
	return nil
}

func (w *Watcher) add(win *window) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	open := append(w.windows(), win)
	if len(open) > windowsMax {
		return false
	}
	w.open.Store(&open)
	return true
}

func (w *Watcher) remove(win *window) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if open := slices.DeleteFunc(w.windows(), func(other *window) bool { return other == win }); len(open) > 0 {
		w.open.Store(&open)
	} else {
		w.open.Store(nil)
	}
}
