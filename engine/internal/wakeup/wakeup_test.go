package wakeup

import (
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func testWakeup(t *testing.T) *Event {
	t.Helper()
	queue, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(queue) })
	w, err := New(queue)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return w
}

// TestAStopReachesTheDriver: the driver may be taking other kicks at the moment of the last one.
func TestAStopReachesTheDriver(t *testing.T) {
	w := testWakeup(t)
	for i := range 20_000 {
		var stop atomic.Bool
		ended := make(chan struct{})
		go func() {
			w.Drive(&stop, w.Clear)
			close(ended)
		}()
		for range i % 8 {
			w.Kick()
			runtime.Gosched()
		}
		stop.Store(true)
		w.Kick()
		select {
		case <-ended:
		case <-time.After(20 * time.Second):
			t.Fatalf("driver %d sleeps on", i)
		}
	}
}

func TestAKickWhileTheDriverPollsBringsAnotherPollAndNoSystemCall(t *testing.T) {
	w := testWakeup(t)
	var stop atomic.Bool
	polls := 0
	w.Drive(&stop, func() {
		w.Clear()
		w.Kick()
		polls++
		stop.Store(polls == 100)
	})
	if n := w.signals.Load(); n != 0 {
		t.Errorf("%d writes to the eventfd of a driver that never slept", n)
	}
}

func TestNoKickIsLost(t *testing.T) {
	w := testWakeup(t)
	var stop, news atomic.Bool
	seen := make(chan struct{}, 1)
	go func() {
		defer close(seen)
		w.Drive(&stop, func() {
			if w.Clear(); news.Swap(false) {
				seen <- struct{}{}
			}
		})
	}()
	for i := range 10_000 {
		for range i % 3 {
			w.Kick() // a poll without news
		}
		news.Store(true)
		w.Kick()
		select {
		case <-seen:
		case <-time.After(20 * time.Second):
			t.Fatalf("the driver sleeps on after kick %d", i)
		}
	}
	stop.Store(true)
	w.Kick()
	<-seen
}

// The driver polls in every turn of its loop, so it may clear while a thread is between the two steps of kick.
func TestAKickThatOverlapsAClearWakesTheDriverOnlyOnce(t *testing.T) {
	w := testWakeup(t)
	readable := func() bool {
		for {
			n, err := unix.Poll([]unix.PollFd{{Fd: int32(w.FD()), Events: unix.POLLIN}}, 0)
			if err != unix.EINTR {
				return n > 0
			}
		}
	}
	w.kicked.Store(true)
	w.Clear()
	w.signal()
	if !readable() {
		t.Fatal("the kick was lost")
	}
	if w.Clear(); readable() {
		t.Fatal("the descriptor stays readable after clear, so the driver spins")
	}
	if w.Kick(); !readable() {
		t.Fatal("the next kick was lost")
	}
}
