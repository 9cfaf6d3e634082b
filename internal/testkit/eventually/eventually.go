package eventually

import (
	"context"
	"testing"
	"time"
)

// Patience is how long a test waits for an event that must happen.
const Patience = time.Minute

// True polls condition until it holds. After Patience it ends the test with a message that names what was awaited.
func True(t testing.TB, what string, condition func() bool) {
	t.Helper()
	if !poll(Patience, 5*time.Millisecond, condition) {
		t.Fatalf("timed out after %v waiting for: %s", Patience, what)
	}
}

// NoError repeats attempt until it succeeds. After Patience it ends the test with the last error. It pauses longer than
// True does, because an attempt is often a request or a command.
func NoError(t testing.TB, what string, attempt func() error) {
	t.Helper()
	Within(t, Patience, what, func(context.Context) error { return attempt() })
}

// Within is NoError with a limit of its own, for events as slow as the start of a JVM. The context of an attempt ends after a
// quarter of the limit, so that one attempt that hangs does not end the test.
func Within(t testing.TB, limit time.Duration, what string, attempt func(context.Context) error) {
	t.Helper()
	var err error
	if !poll(limit, 200*time.Millisecond, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), limit/4) // t.Context has ended in a cleanup
		defer cancel()
		err = attempt(ctx)
		return err == nil
	}) {
		t.Fatalf("timed out after %v waiting for: %s: %v", limit, what, err)
	}
}

// poll reports whether condition held within limit. It gives up only after a call that began past the deadline, so a
// process that was paused for the whole time still looks once more.
func poll(limit, longestPause time.Duration, condition func() bool) bool {
	deadline := time.Now().Add(limit)
	for pause := time.Millisecond; ; pause = min(pause+pause/4, longestPause) {
		last := time.Now().After(deadline)
		if condition() {
			return true
		}
		if last {
			return false
		}
		time.Sleep(pause)
	}
}
