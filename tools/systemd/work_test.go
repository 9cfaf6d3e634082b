package systemd

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"millrace/internal/testkit/must"
	"millrace/internal/testkit/process"
)

// A denied call raises SIGSYS here. That ends the broker with the stack of the caller, even where it would ignore an error.
func TestUnitsAllowTheBrokersWork(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and runs the broker")
	}
	bin := binary(t)
	for unit, nodes := range map[string]int{"millrace.service": 1, "millrace@.service": 2} {
		t.Run(unit, func(t *testing.T) {
			t.Parallel()
			c := start(t, bin, nodes, sandboxOf(t, unit).wrapper(t, unix.SECCOMP_RET_TRAP))
			c.fillKeptFiles()
			c.deleteTopic("goes")
			if c.mayPunch() {
				c.await("a hole in a kept file", c.hasHole)
			} else {
				t.Log("SKIPPED: holes are not tested, because TMPDIR is neither on ext4 nor on XFS")
			}
			c.compact()
			must.OK(t, c.nodes.Alive())
			must.OK(t, c.nodes.Each((*process.Process).Kill))
			must.OK(t, c.nodes.Start(t.Context()))
			c.dropPageCache()
			c.read("stays", c.stays)
			must.OK(t, c.nodes.Alive())
			_, err := c.nodes[0].Terminate()
			must.OK(t, err)
		})
	}
}

func TestDeniedCallIsNamedOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("builds and runs the broker")
	}
	s := sandboxOf(t, "millrace.service")
	delete(s.calls, "mincore")
	bin, wrapper := binary(t), s.wrapper(t, unix.SECCOMP_RET_ERRNO|uint32(unix.EPERM))
	c := start(t, bin, 1, wrapper)
	c.fillKeptFiles()
	before := c.keptBytes()
	c.deleteTopic("goes")
	c.await("the space of the deleted topic", func() bool { return c.keptBytes() < before/2 })
	log, err := os.ReadFile(c.nodes[0].LogFile)
	must.OK(t, err)
	if text := string(log); strings.Count(text, "the system call mincore is denied") != 1 || strings.Contains(text, "log check") {
		t.Errorf("the log must name mincore once, and no damage:\n%s", text)
	}

	addresses, err := process.FreeAddresses(2)
	must.OK(t, err)
	_, port, _ := net.SplitHostPort(addresses[1])
	doctor := append(wrapper[1:], bin, "doctor", "--measure", "0", "--data-dir", t.TempDir(), "--admin-addr", addresses[0], "--kafka-port", port)
	if out, _ := exec.Command(wrapper[0], doctor...).CombinedOutput(); !strings.Contains(string(out), "WEAK  system calls mincore is denied") {
		t.Errorf("the doctor does not name mincore:\n%s", out)
	}
}
