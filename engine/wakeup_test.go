package engine

import (
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func testWakeup(t *testing.T) *wakeup {
	t.Helper()
	queue, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Close(queue) })
	w, err := newWakeup(queue)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.close)
	return w
}

// TestAStopReachesTheDriver: the driver may be taking other kicks at the moment of the last one.
func TestAStopReachesTheDriver(t *testing.T) {
	w := testWakeup(t)
	for i := range 20_000 {
		var stop atomic.Bool
		ended := make(chan struct{})
		go func() {
			w.drive(&stop, w.clear)
			close(ended)
		}()
		for range i % 8 {
			w.kick()
			runtime.Gosched()
		}
		stop.Store(true)
		w.kick()
		select {
		case <-ended:
		case <-time.After(20 * time.Second):
			t.Fatalf("driver %d sleeps on", i)
		}
	}
}

// The driver polls in every turn of its loop, so it may clear while a thread is between the two steps of kick.
func TestAKickThatOverlapsAClearWakesTheDriverOnlyOnce(t *testing.T) {
	w := testWakeup(t)
	readable := func() bool {
		for {
			n, err := unix.Poll([]unix.PollFd{{Fd: int32(w.fd()), Events: unix.POLLIN}}, 0)
			if err != unix.EINTR {
				return n > 0
			}
		}
	}
	w.kicked.Store(true)
	w.clear()
	w.signal()
	if !readable() {
		t.Fatal("the kick was lost")
	}
	if w.clear(); readable() {
		t.Fatal("the descriptor stays readable after clear, so the driver spins")
	}
	if w.kick(); !readable() {
		t.Fatal("the next kick was lost")
	}
}
