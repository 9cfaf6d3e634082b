package netpoll

import (
	"os"
	"runtime/pprof"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestALoopHasANameAndARole(t *testing.T) {
	s, _ := serve(t, Options{Loops: 2}, &hooks{})
	do(s.Loops()[1], func() {
		name, err := os.ReadFile("/proc/thread-self/comm")
		if err != nil || string(name) != "loop-1\n" || unix.Gettid() == unix.Getpid() {
			t.Errorf("the thread is called %q (%v)", name, err)
		}
	})
	var profile strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&profile, 1); err != nil || !strings.Contains(profile.String(), `"role":"loop"`) {
		t.Errorf("no goroutine has the role of a loop (%v)", err)
	}
}
