package netpoll

import (
	"testing"
	"time"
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
		{"a refused connection", func(l *Loop) { l.counts.refused[refusedRate]++ }, 0},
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
