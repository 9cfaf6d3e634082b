package netpoll

import (
	"testing"

	"millrace/internal/testkit/eventually"
)

func TestACounterSumsThePartsOfItsLoops(t *testing.T) {
	s, _ := serve(t, Options{Loops: 3}, &hooks{})
	c := s.NewCounter()
	for i, l := range s.Loops() {
		do(l, func() {
			c.Add(l, 10)
			if part := c.Add(l, int64(i)); part != int64(10+i) {
				t.Errorf("the part of loop %d is %d", i, part)
			}
		})
	}
	if sum := c.Load(); sum != 33 {
		t.Errorf("the sum is %d, want 33", sum)
	}
}

// hold keeps a loop inside a task until the returned function is called.
func hold(l *Loop) (release func()) {
	held, over := make(chan struct{}), make(chan struct{})
	l.Post(taskFunc(func() {
		close(held)
		<-over
	}))
	<-held
	return func() { close(over) }
}

func TestOnlyAPostToASleepingLoopCountsAsAWakeup(t *testing.T) {
	s, _ := serve(t, Options{}, &hooks{})
	l := s.Loops()[0]
	do(l, func() {})
	eventually.True(t, "the loop sleeps", l.asleep.Load)
	before := s.Stats()
	release := hold(l)
	for range 5 {
		l.Post(taskFunc(func() {}))
	}
	after := s.Stats()
	release()
	// The first post needs no wake-up if the loop had not made its last check of the inbox yet.
	if posts, wakeups := after.Posts-before.Posts, after.Wakeups-before.Wakeups; posts != 6 || wakeups > 1 {
		t.Errorf("%d posts and %d wake-ups, want 6 and at most 1", posts, wakeups)
	}
}
