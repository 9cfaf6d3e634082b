package logging

import (
	"fmt"
	"testing"
	"time"
)

func TestOneCauseDoesNotHideTheOthers(t *testing.T) {
	var f Few
	now := time.Unix(1_800_000_000, 0)
	allowed := func(after time.Duration, cause string, want bool) {
		t.Helper()
		if got := f.Allow(now.Add(after), cause); got != want {
			t.Errorf("%s after %v: %v", cause, after, got)
		}
	}
	for range 100 {
		f.Allow(now, "alice")
	}
	allowed(time.Second, "alice", false)
	allowed(time.Second, "bob", true)
	for i := range 8 {
		allowed(2*time.Second, fmt.Sprint(i), true)
	}
	allowed(3*time.Second, "the eleventh", false)
	allowed(time.Minute, "alice", true)
	allowed(time.Minute, "the eleventh", false)
	allowed(time.Minute+time.Second, "the eleventh", true)
}
