package controller

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"millrace/internal/testkit/must"
)

// TestALeaseEndsWhileTheMachineSleeps: on one that has slept for an hour, as it seems in a time namespace. Otherwise a broker would
// wake up with the lease that it fell asleep with.
func TestALeaseEndsWhileTheMachineSleeps(t *testing.T) {
	const own = "MILLRACE_CONTROLLER_SLEPT"
	if os.Getenv(own) != "" {
		var awake unix.Timespec
		must.OK(t, unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake))
		if slept := bootClock() - time.Duration(awake.Nano()); slept < time.Hour {
			t.Errorf("the clock of leases missed an hour of sleep: it is %v ahead of the time awake", slept)
		}
		return
	}
	self, err := os.Executable()
	must.OK(t, err)
	cmd := exec.Command("unshare", "--time", "--fork", "--boottime", "3600", self, "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), own+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil && !strings.Contains(string(out), "FAIL") {
		t.Skipf("SKIPPED: no time namespace (%v: %s): a machine that sleeps is NOT tested", err, out)
	}
	if err != nil {
		t.Errorf("%s", out)
	}
}
