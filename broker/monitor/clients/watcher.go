package clients

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// The lengths that a window may have.
const (
	WindowMin = 100 * time.Millisecond
	WindowMax = time.Minute
)

// windowsMax limits the windows that are open on one broker.
const windowsMax = 8

// Options are the options of New. All are required.
type Options struct {
	NodeID int32
	// Loops is the number of event loops.
	Loops  int
	Logger *slog.Logger
	Now    func() time.Time
}

// Watcher has the open windows of a broker. It is safe for concurrent use.
type Watcher struct {
	o    Options
	open atomic.Pointer[[]*window] // nil while there is none; the slice is never modified

	mu     sync.Mutex // held to replace open
	serial uint64     // of the newest window

	refusals refusals
}

// New returns a Watcher without a window.
func New(o Options) *Watcher { return &Watcher{o: o} }

// Observation is what one broker has seen in a window. Only Merge reads it.
type Observation struct {
	Node   int32
	Length time.Duration
	Usages []*usage
	Others usage
	// Refusal says why the broker was not watched. It continues a sentence that begins with the node.
	Refusal string
}

// CheckLength returns an error if a window cannot have this length.
func CheckLength(length time.Duration) error {
	if length < WindowMin || length > WindowMax {
		return fmt.Errorf("clients can be watched for %v to %v, not for %v", WindowMin, WindowMax, length)
	}
	return nil
}

// Watch observes the broker for a time, or until ctx ends. It blocks.
func (w *Watcher) Watch(ctx context.Context, length time.Duration) Observation {
	win := w.begin()
	if win == nil {
		return Observation{Node: w.o.NodeID, Refusal: fmt.Sprintf("is being watched %d times already", windowsMax)}
	}
	ctx, cancel := context.WithTimeout(ctx, min(length, WindowMax))
	defer cancel()
	<-ctx.Done()
	return w.end(win)
}

// begin opens a window. It returns nil if there are too many.
func (w *Watcher) begin() *window {
	w.mu.Lock()
	defer w.mu.Unlock()
	var open []*window
	if old := w.open.Load(); old != nil {
		open = slices.Clone(*old)
	}
	if len(open) == windowsMax {
		return nil
	}
	w.serial++
	win := newWindow(w.serial, w.o.Loops)
	open = append(open, win)
	w.open.Store(&open)
	return win
}

func (w *Watcher) end(win *window) Observation {
	w.mu.Lock()
	if open := slices.DeleteFunc(slices.Clone(*w.open.Load()), func(other *window) bool { return other == win }); len(open) > 0 {
		w.open.Store(&open)
	} else {
		w.open.Store(nil)
	}
	w.mu.Unlock()
	o := Observation{Node: w.o.NodeID, Length: time.Since(win.began)}
	o.Usages, o.Others = win.end()
	return o
}
