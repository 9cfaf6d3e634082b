package controller

import (
	"log/slog"
	"testing"
	"time"

	"pgregory.net/rapid"

	"millrace/internal/testkit/testseed"
)

// machineClocks are the three clocks of a machine.
type machineClocks struct {
	moment
	boot time.Duration
}

func (c *machineClocks) run(d time.Duration) { c.wall, c.awake, c.boot = c.wall+d, c.awake+d, c.boot+d }

func (c *machineClocks) sleep(d time.Duration) { c.wall, c.boot = c.wall+d, c.boot+d }

// leasedSession returns a session that has just got its lease on a made-up machine. asked counts the reads of CLOCK_BOOTTIME.
func leasedSession() (s *Session, c *machineClocks, asked *int) {
	c, asked = &machineClocks{moment{wall: 1e18, awake: time.Second}, time.Hour}, new(int)
	s = &Session{core: NewSessionCore(SessionOptions{}, c.boot), moment: func() moment { return c.moment }}
	s.o.Logger = slog.New(slog.DiscardHandler)
	s.o.Clock = func() time.Duration { *asked++; return c.boot }
	s.take(1, Answer{Controller: true}, c.boot, 0)
	*asked = 0
	return s, c, asked
}

func TestAValidLeaseIsCheckedWithoutALockOrASystemCall(t *testing.T) {
	s, c, asked := leasedSession()
	s.mu.Lock()
	defer s.mu.Unlock()
	for range 1000 {
		if c.run(ms); !s.Valid() || !s.ValidUnclean() {
			t.Fatal("no lease")
		}
	}
	if *asked != 0 {
		t.Errorf("CLOCK_BOOTTIME was read %d times", *asked)
	}
}

func TestTheViewOfALeaseEndsWithIt(t *testing.T) {
	for name, end := range map[string]func(*Session, *machineClocks){
		"time passes":             func(_ *Session, c *machineClocks) { c.run(time.Hour) },
		"the machine sleeps":      func(_ *Session, c *machineClocks) { c.sleep(time.Hour) },
		"the clock is set back":   func(_ *Session, c *machineClocks) { c.run(time.Hour); c.wall -= time.Hour },
		"set back after a sleep":  func(_ *Session, c *machineClocks) { c.sleep(time.Hour); c.wall -= time.Hour - ms },
		"the broker is fenced":    func(s *Session, c *machineClocks) { s.take(1, Answer{Controller: true, Fenced: true}, c.boot, 0) },
		"another has its node id": func(s *Session, c *machineClocks) { s.take(1, Answer{Stale: true}, c.boot, 0) },
	} {
		s, c, _ := leasedSession()
		if end(s, c); s.Valid() || s.ValidUnclean() {
			t.Errorf("%s: the lease still holds", name)
		}
	}
}

func TestTheViewAndTheLeaseAlwaysAgree(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		s, c, _ := leasedSession()
		span := func(t *rapid.T) time.Duration {
			return time.Duration(rapid.Int64Range(0, int64(2*leaseTime)).Draw(t, "span"))
		}
		t.Repeat(map[string]func(*rapid.T){
			"run":       func(t *rapid.T) { c.run(span(t)) },
			"sleep":     func(t *rapid.T) { c.sleep(span(t)) },
			"set ahead": func(t *rapid.T) { c.wall += span(t) },
			"answer":    func(t *rapid.T) { s.take(1, Answer{Controller: true}, c.boot-span(t), 0) },
			"fence":     func(*rapid.T) { s.take(1, Answer{Controller: true, Fenced: true}, c.boot, 0) },
			"": func(t *rapid.T) {
				if s.Valid() != s.core.lease.Valid(c.boot) || s.ValidUnclean() != s.core.lease.ValidUnclean(uncleanAfter, c.boot) {
					t.Fatalf("the view %+v and the lease %+v disagree at %+v", s.view.Load(), s.core.lease, c)
				}
			},
		})
	})
}
