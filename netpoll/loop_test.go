package netpoll

import (
	"sync/atomic"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
)

func TestEmptyTurnsAreThoseWithoutProgress(t *testing.T) {
	for _, c := range []struct {
		name   string
		before func(l *Loop)
		empty  uint64
	}{
		{"nothing", func(*Loop) {}, 1},
		{"a descriptor that stays readable", func(l *Loop) { l.files[0], l.found = func() {}, 1 }, 1},
		{"a task without effect", func(l *Loop) { l.Post(taskFunc(func() {})) }, 1},
		{"a descriptor with work", func(l *Loop) { l.files[0], l.found = l.Worked, 1 }, 0},
		{"a timer", func(l *Loop) { l.Schedule(0, taskFunc(func() {})) }, 0},
		{"bytes received", func(l *Loop) { l.counts.bytesIn++ }, 0},
		{"bytes sent", func(l *Loop) { l.counts.bytesOut++ }, 0},
		{"a refused connection", func(l *Loop) { l.counts.refused[LimitRate]++ }, 0},
	} {
		l := &Loop{start: time.Now(), files: map[int32]func(){}}
		c.before(l)
		l.turn()
		if n := l.stats.emptyTurns.Load(); n != c.empty {
			t.Errorf("%s: %d empty turns, want %d", c.name, n, c.empty)
		}
		l.turn()
		if n := l.stats.emptyTurns.Load(); n != c.empty+1 {
			t.Errorf("%s: the idle turn after it was not counted", c.name)
		}
	}
}

// The waker does not wait for the loop to fall asleep, so that Wake meets it at every point of a turn.
func TestNoWakeIsLost(t *testing.T) {
	s := newServer(t, Options{}, &hooks{})
	l := s.Loops()[0]
	var news atomic.Bool
	seen := make(chan struct{}, 1)
	l.OnTurnEnd(func() {
		if news.Swap(false) {
			seen <- struct{}{}
		}
	})
	s.Start()
	for i := range 10_000 {
		for range i % 3 {
			l.Wake() // a turn without news
		}
		news.Store(true)
		l.Wake()
		select {
		case <-seen:
		case <-time.After(eventually.Patience):
			t.Fatalf("the loop sleeps on after wake %d", i)
		}
	}
	release := hold(l)
	defer release()
	before := s.Stats().Wakeups
	if l.Wake(); s.Stats().Wakeups != before {
		t.Error("a loop that is awake was woken with a system call")
	}
}
