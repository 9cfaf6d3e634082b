package engine

import (
	"sync"
	"time"

	"millrace/engine/internal/segments"
)

// clockSteps keeps a wrong clock from deleting records. If the clock is set forward by a year, by a wrong time server
// or a typing error, all records are too old at once, and what retention and compaction delete does not come back.
type clockSteps struct {
	mu    sync.Mutex
	ahead time.Duration // of the wall clock, compared with the time since the engine was opened
	until time.Duration // since the engine was opened; nothing is deleted for its age before. 0: no limit
}

// A step forward of more than clockStep is trusted after clockPatience. Time during which the broker was off counts as a step.
const (
	clockStep     = time.Hour
	clockPatience = time.Hour
)

// TrustsClock reports whether records may be deleted for their age.
func (e *Engine) TrustsClock() bool {
	now := e.now()
	passed := now.Sub(e.opened)
	ahead := now.Round(0).Sub(e.opened.Round(0)) - passed
	c := &e.clockSteps
	c.mu.Lock()
	defer c.mu.Unlock()
	switch step := ahead - c.ahead; {
	case step > clockStep:
		c.until = passed + clockPatience
		e.o.Warn("the clock jumped forward by %v, or the broker was off: deletion by age and compaction wait for %v, in case the clock is wrong",
			step.Round(time.Second), clockPatience)
	case step < -clockStep:
		c.until = 0
	}
	c.ahead = ahead
	return c.until == 0 || passed >= c.until
}

// resumeClock makes the first TrustsClock compare the clock with the newest trusted time before this opening.
func (e *Engine) resumeClock() {
	if last := e.meta.ClockMillis; last != 0 {
		e.clockSteps.ahead = time.UnixMilli(last).Sub(e.opened)
		e.report.Away = max(0, e.opened.Sub(time.UnixMilli(last)))
	}
}

// noteClock stores a trusted time for the next opening, often enough that a restart does not look like a step. It stores how far the
// WAL is erased too.
func (e *Engine) noteClock(now time.Time) error {
	e.metaMu.Lock()
	defer e.metaMu.Unlock()
	m := e.meta
	m.ClockMillis = now.UnixMilli()
	if segments.Passed(m.ClockMillis, e.meta.ClockMillis) < (clockStep / 4).Milliseconds() {
		return nil
	}
	m.ErasedMillis = e.erasedUpTo(m.ClockMillis)
	if err := e.replaceMeta(m); err != nil {
		return err
	}
	e.meta.ClockMillis, e.meta.ErasedMillis = m.ClockMillis, m.ErasedMillis
	return nil
}
