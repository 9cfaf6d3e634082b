package netpoll

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

func TestDeferredTasksLeaveTheLoopToOthersAfterTheirShare(t *testing.T) {
	l := &Loop{start: time.Now()}
	var ran []string
	slow := func(name string) Task {
		return taskFunc(func() {
			ran = append(ran, name)
			l.start = l.start.Add(-2 * turnShare) // it took that long
		})
	}
	l.Defer(slow("a"))
	l.Defer(slow("b"))
	for _, name := range []string{"c", "d", "e"} {
		l.Defer(slow(name))
		l.Post(slow("posted"))
		l.turn()
	}
	if want := []string{"posted", "a", "posted", "b", "posted", "c"}; !slices.Equal(ran, want) {
		t.Errorf("three turns ran %v, want %v", ran, want)
	}
}

// The time for sending counts towards the share only if each response leaves before the next task begins.
func TestTheResponseOfADeferredTaskLeavesAtOnce(t *testing.T) {
	unsent := make(chan bool, 1)
	_, addr := serve(t, Options{}, &hooks{frame: func(c *Conn, f Frame) {
		f.Release()
		slot := c.Begin()
		c.Loop().Defer(taskFunc(func() {
			r := c.Loop().NewResponse()
			r.Append([]byte("late"))
			c.Reply(slot, r)
		}))
		c.Loop().Defer(taskFunc(func() { unsent <- c.unsent() }))
	}})
	c := dial(t, addr)
	c.send(framed([]byte("x")))
	if got := c.receive(); string(got) != "late" || <-unsent {
		t.Errorf("the response is %q, or it waited for the next task", got)
	}
}

func TestNoDeferredTaskIsLeftBehind(t *testing.T) {
	s := newServer(t, Options{}, &hooks{})
	l := s.Loops()[0]
	s.Start()
	var ran atomic.Int32
	slow := taskFunc(func() {
		l.start = l.start.Add(-2 * turnShare)
		ran.Add(1)
	})
	for range 100 {
		l.Defer(slow)
	}
	eventually.True(t, "the loop runs all tasks without an event", func() bool { return ran.Load() == 100 })
	for range 100 {
		l.Defer(taskFunc(func() { l.Defer(slow) }))
	}
	must.OK(t, s.Shutdown(t.Context()))
	if n := ran.Load(); n != 200 {
		t.Errorf("%d of 200 tasks had run when the loop ended", n)
	}
}
