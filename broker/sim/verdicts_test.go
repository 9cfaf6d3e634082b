package sim

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"millrace/internal/disabledrules"
	"millrace/internal/testkit/testseed"
)

// A run has two verdicts that hold with any seed, and that end it: safety (fail) and eventual recovery (stuck). All else is an
// expectation (miss): a time, a rate, a calm, or that a story takes its course. A run goes on after a missed expectation, and only the
// fixed seeds of a test are judged by it.

// failure is what a run ends with when a verdict fails.
type failure string

// recoveryMax is how long a recovery may take beyond its expected time. It exceeds every delay of the product.
const recoveryMax = 11 * time.Minute

// fail ends the run because safety has failed.
func (w *world) fail(format string, args ...any) {
	panic(failure(w.stamp("safety fails", format, args)))
}

// stuck ends the run because eventual recovery has failed.
func (w *world) stuck(format string, args ...any) {
	panic(failure(w.stamp("recovery fails", format, args)))
}

// miss notes a missed expectation. A negative control has then seen enough.
func (w *world) miss(format string, args ...any) {
	text := w.stamp("an expectation is missed", format, args)
	if disabledrules.Any {
		panic(failure(text))
	}
	if w.tracef("%s", text); w.missed == "" {
		w.missed = text
	}
}

func (w *world) stamp(verdict, format string, args []any) string {
	return fmt.Sprintf("%s at %v: ", verdict, w.now) + fmt.Sprintf(format, args...)
}

// recovers lets time go by until ok, which is expected within a time. The caller calls stuck if it returns false.
func (w *world) recovers(within time.Duration, ok func() bool) bool {
	if done := w.until(within, ok); done || disabledrules.Any {
		return done
	}
	_, file, line, _ := runtime.Caller(1)
	w.miss("the wait in %s:%d takes longer than %v: %s", filepath.Base(file), line, within, w.describe())
	return w.until(recoveryMax, ok)
}

// reach lets time go by until ok, and reports whether that came within a minute. It looks every millisecond, so that it misses no short
// state. It is for the steps of a story, which a seed may leave out.
func (w *world) reach(what string, ok func() bool) bool {
	for end := w.now + time.Minute; !ok(); w.pass(ms) {
		if w.now > end {
			w.miss("no progress while waiting for %s: %s", what, w.describe())
			return false
		}
	}
	return true
}

// await is reach for something that must come about with any seed.
func (w *world) await(what string, ok func() bool) {
	if !w.reach(what, ok) && !w.until(recoveryMax, ok) {
		w.stuck("no progress while waiting for %s: %s", what, w.describe())
	}
}

// fails reports whether the outcome of a seed fails a test that has so many fixed seeds.
func (o outcome) fails(seed uint64, fixed int) bool {
	return o.fault != "" && (!o.onlyMissed || testseed.IsFixed(seed, fixed))
}

// judge reports the outcome of a story with a seed.
func (o outcome) judge(t *testing.T, story string, seed uint64, fixed int) {
	t.Helper()
	if printIfReplaying(o); o.fails(seed, fixed) {
		t.Errorf("%s: %s\n%s", story, o.fault, testseed.Hint(t, seed))
	}
}

func TestOnlySafetyAndRecoveryFailANewSeed(t *testing.T) {
	const fixed = 3
	for _, c := range []struct {
		run     func(w *world)
		verdict string
		anySeed bool
	}{
		{func(w *world) { w.miss("late"); w.fail("lost") }, "safety fails", true},
		{func(w *world) { w.await("nothing", func() bool { return false }) }, "recovery fails", true},
		{func(w *world) { w.recovers(time.Second, func() bool { return w.now > time.Minute }) }, "an expectation is missed", false},
	} {
		w := newWorld(1, false)
		if o := w.try(func() { c.run(w) }); !strings.HasPrefix(o.fault, c.verdict) || !o.fails(fixed, fixed) || o.fails(fixed+1, fixed) != c.anySeed {
			t.Errorf("%+v, want %q", o.fault, c.verdict)
		}
	}
}
