package engine

import (
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"millrace/engine/disk/simdisk"
	"millrace/tools/testkit/teardown"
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

func TestAKickWhileTheDriverPollsBringsAnotherPollAndNoSystemCall(t *testing.T) {
	w := testWakeup(t)
	var stop atomic.Bool
	polls := 0
	w.drive(&stop, func() {
		w.clear()
		w.kick()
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
		w.drive(&stop, func() {
			if w.clear(); news.Swap(false) {
				seen <- struct{}{}
			}
		})
	}()
	for i := range 10_000 {
		for range i % 3 {
			w.kick() // a poll without news
		}
		news.Store(true)
		w.kick()
		select {
		case <-seen:
		case <-time.After(20 * time.Second):
			t.Fatalf("the driver sleeps on after kick %d", i)
		}
	}
	stop.Store(true)
	w.kick()
	<-seen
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

// handDriven returns a log of an engine that works only when the test calls it, and that is at rest.
func handDriven(t *testing.T) *Log {
	t.Helper()
	o := byHand(t, simdisk.New(1))
	o.RingBytes = 4 * int64(o.CommitBytesMax)
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	teardown.Add(t, e.Abandon)
	l := mustCreate(t, e, "t", 1)[0]
	for range 10 {
		e.StepBackground() // makes the WAL's files
	}
	for e.Step() {
	}
	if err := l.s.moves.mover.moveLog(l); err != nil { // applies the log's creation
		t.Fatal(err)
	}
	return l
}

// The driver wakes the mover whenever the ring is short of slabs. If the mover woke the driver whatever it had done, both
// would spin for as long as the device takes.
func TestTheMoverWakesTheDriverOnlyAfterProgress(t *testing.T) {
	l := handDriven(t)
	s := l.s
	s.wake = testWakeup(t)
	defer func() { s.wake = nil }() // testWakeup closes it
	raw, h := testBatch(1, string(make([]byte, s.ring.slabBytes/4)), 1)
	for {
		_, err := l.Append(AppendRequest{Batch: raw, Header: h})
		if errors.Is(err, ErrBusy) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(s.ring.free) > 0 {
		t.Fatal("the WAL was full before the ring")
	}
	s.wake.clear()
	if s.moves.step(); s.wake.kicked.Load() {
		t.Error("no batch is durable, and the mover woke the driver for a full ring")
	}
	s.wake.clear()
	s.moves.want(l)
	if s.moves.step(); s.wake.kicked.Load() {
		t.Error("no batch is durable, and the mover woke the driver for a queued log")
	}
	s.wake.clear()
	s.flushSince.Store(1) // batches wait for a deferred flush
	for _, want := range []bool{true, false} {
		if s.moves.step(); s.wake.kicked.Load() != want {
			t.Errorf("the mover must wake the driver once for a flush: woken %v, want %v", !want, want)
		}
		s.wake.clear()
	}
	s.flushSince.Store(0)
	for s.e.Step() {
	}
	s.wake.clear()
	if s.moves.step(); !s.wake.kicked.Load() {
		t.Error("the mover has moved batches and did not wake the driver")
	}
}

func TestWorkedTellsProgressFromAnIdlePoll(t *testing.T) {
	l := handDriven(t)
	s := l.s
	s.Worked()
	if s.Poll(); s.Worked() {
		t.Error("a Poll of an idle shard counts as work")
	}
	raw, h := testBatch(1, "v", 1)
	appendOne(t, l, raw, h)
	if s.Poll(); !s.Worked() {
		t.Error("the submission of a group does not count as work")
	}
	for s.e.Step() {
	}
	if !s.Worked() {
		t.Error("the completion of a group does not count as work")
	}
	if s.Poll(); s.Worked() {
		t.Error("work counts twice")
	}
}

func TestAnnounceKicksOnceForBatchesThatAreWorthAGroup(t *testing.T) {
	l := handDriven(t)
	s := l.s
	raw, h := testBatch(1, "v", 1)
	kicks := func(what string, want uint64, appends int, always bool) {
		t.Helper()
		before, _ := s.Kicks()
		for range appends {
			if _, err := l.Append(AppendRequest{Batch: raw, Header: h, NoKick: true}); err != nil {
				t.Fatal(err)
			}
		}
		s.Announce(always)
		if after, _ := s.Kicks(); after-before != want {
			t.Errorf("%s: %d kicks, want %d", what, after-before, want)
		}
	}
	kicks("nothing was appended", 0, 0, false)
	kicks("the device is idle", 1, 10, false)
	kicks("the driver has not polled since", 0, 10, false)
	s.Poll()
	kicks("a larger group is in flight", 0, 1, false)
	kicks("followers wait for the batch", 1, 1, true)
	for s.e.Step() {
	}
	if l.AckEnd() != 22 {
		t.Errorf("%d of 22 records are acknowledged", l.AckEnd())
	}
}

// progressLog records the calls of an observer and of hooks.
type progressLog []string

func (p *progressLog) Progress(*Log) { *p = append(*p, "progress") }
func (p *progressLog) Deleted(*Log)  {}
func (p *progressLog) Notified()     { *p = append(*p, "notified") }
func (p *progressLog) Polled()       {}

func TestNotifiedFollowsTheObserversOfAGroup(t *testing.T) {
	first := handDriven(t)
	var calls progressLog
	raw, h := testBatch(1, "v", 1)
	logs := []*Log{first, mustCreate(t, first.e, "u", 1)[0]}
	first.s.SetHooks(&calls)
	for _, l := range logs {
		l.SetObserver(&calls)
		appendOne(t, l, raw, h)
	}
	for first.e.Step() {
	}
	if !slices.Equal(calls, progressLog{"progress", "progress", "notified"}) {
		t.Errorf("calls: %v", calls)
	}
}
