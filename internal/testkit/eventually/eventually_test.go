package eventually

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// recorder keeps the message of a failure instead of ending the test.
type recorder struct {
	testing.TB
	failure string
}

func (r *recorder) Fatalf(format string, args ...any) { r.failure = fmt.Sprintf(format, args...) }

func TestWaitEndsWhenTheConditionHolds(t *testing.T) {
	calls := 0
	True(t, "the third call", func() bool { calls++; return calls == 3 })
	if calls != 3 {
		t.Errorf("the condition was called %d times, want 3", calls)
	}
}

func TestTimeoutNamesTheWaitAndTheLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &recorder{TB: t}
		True(r, "a leader", func() bool { return false })
		if !strings.HasSuffix(r.failure, "a leader") {
			t.Errorf("True failed with %q", r.failure)
		}
		NoError(r, "a topic", func() error { return errors.New("refused") })
		if !strings.HasSuffix(r.failure, "a topic: refused") {
			t.Errorf("NoError failed with %q", r.failure)
		}
	})
}

func TestConditionIsCheckedAgainAfterALongPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		paused := false
		True(t, "the call after the pause", func() bool {
			if paused {
				return true
			}
			time.Sleep(2 * Patience)
			paused = true
			return false
		})
	})
}
