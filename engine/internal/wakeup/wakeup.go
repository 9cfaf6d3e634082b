package wakeup

import (
	"encoding/binary"
	"fmt"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// Event is one descriptor for both reasons to call Poll: the queue has completions, or another thread has called Kick.
// It is an epoll set of two eventfds, because the queue counts the signals on its own.
//
// Invariant: kicked is set from before the write to event until that write has been read. So event is never readable
// while kicked is false, and Clear may skip the read then.
type Event struct {
	set    int
	event  int
	queue  int // the queue's eventfd, which the queue closes
	kicked atomic.Bool

	// For Drive: it sets awake while it polls, and Kick sets news. See Kick.
	awake, news atomic.Bool

	signals atomic.Uint64 // writes to event
}

// New returns an Event that watches the eventfd of a queue too.
func New(queueFD int) (*Event, error) {
	set, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("engine: epoll: %w", err)
	}
	event, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		_ = unix.Close(set)
		return nil, fmt.Errorf("engine: eventfd: %w", err)
	}
	w := &Event{set: set, event: event, queue: queueFD}
	for _, fd := range []int{event, queueFD} {
		ev := unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)}
		if err := unix.EpollCtl(set, unix.EPOLL_CTL_ADD, fd, &ev); err != nil {
			w.Close()
			return nil, fmt.Errorf("engine: epoll: %w", err)
		}
	}
	return w, nil
}

// Signals returns how many kicks have needed a system call.
func (w *Event) Signals() uint64 { return w.signals.Load() }

// FD returns the descriptor that is readable when the driver should poll.
func (w *Event) FD() int { return w.set }

// Kick makes FD readable, unless Drive is awake. Any thread; one system call until the next Clear.
//
// Invariant: a poll begins after each kick. Kick sets news and then reads awake; Drive clears awake and then reads news.
// So either Drive sees the news and does not wait, or Kick makes FD readable. Drive clears news only before a poll.
func (w *Event) Kick() {
	w.news.Store(true)
	if !w.awake.Load() && !w.kicked.Swap(true) {
		w.signal()
	}
}

// signal makes event readable. Only the thread that has set kicked may call it.
func (w *Event) signal() {
	w.signals.Add(1)
	var one [8]byte
	binary.NativeEndian.PutUint64(one[:], 1)
	for {
		if _, err := unix.Write(w.event, one[:]); err != unix.EINTR {
			return
		}
	}
}

// Drive calls poll whenever FD is readable or Kick was called, until stop. poll must begin with Clear.
func (w *Event) Drive(stop *atomic.Bool, poll func()) {
	for {
		w.awake.Store(true)
		w.news.Store(false)
		poll()
		// Checked between Clear and wait, like everything that a kick announces: Clear may have taken the kick that came with stop.
		if stop.Load() {
			return
		}
		if w.awake.Store(false); !w.news.Load() {
			w.Wait()
		}
	}
}

// Clear consumes the kicks so far. The caller must look at what they announced before the next wait.
func (w *Event) Clear() {
	if !w.kicked.Load() {
		return
	}
	var b [8]byte
	if _, err := unix.Read(w.event, b[:]); err != nil {
		return // the kicking thread has not written yet; its write brings the next Clear
	}
	// A kick since the read has written nothing, but the caller has yet to look at what it announced.
	w.kicked.Store(false)
}

// Wait blocks until FD is readable.
func (w *Event) Wait() {
	var ev [2]unix.EpollEvent
	for {
		if _, err := unix.EpollWait(w.set, ev[:], -1); err != unix.EINTR {
			return
		}
	}
}

// Close closes the descriptors, except for the queue's. No other call may follow.
func (w *Event) Close() {
	_ = unix.Close(w.event)
	_ = unix.Close(w.set)
}
