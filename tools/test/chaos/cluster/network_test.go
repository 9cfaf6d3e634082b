package cluster

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

// TestWaysAreCut runs itself again in a namespace of its own.
func TestWaysAreCut(t *testing.T) {
	if testing.Short() {
		t.Skip("creates network namespaces")
	}
	if err := NamespacesAvailable(); err != nil {
		t.Skipf("SKIPPED, NO NETWORK WAS CUT: %v", err)
	}
	if os.Getenv(isolated) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestWaysAreCut$", "-test.v")
		cmd.Env = append(os.Environ(), isolated+"=1")
		cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	n, err := newNetwork(2)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := n.close(); err != nil {
			t.Error(err)
		}
	}()
	heard := listen(t)
	hears := func(from int, want bool) {
		t.Helper()
		if got := heard(n, from); got != want {
			t.Errorf("packets of %d arrive: %t, want %t", from, got, want)
		}
	}
	hears(1, true)
	hears(2, true)
	must.OK(t, n.Cut(1, Clients))
	hears(1, false)
	hears(2, true)
	must.OK(t, n.Cut(1, Clients)) // twice: by two faults
	must.OK(t, n.Mend(1, Clients))
	hears(1, false)
	must.OK(t, n.Mend(1, Clients))
	hears(1, true)
	must.OK(t, n.Cut(Clients, 1)) // the other direction
	hears(1, true)
	must.OK(t, n.Mend(Clients, 1))
	must.OK(t, n.Unplug(2))
	hears(2, false)
	must.OK(t, n.Plug(2))
	hears(2, true)
	must.OK(t, n.Throttle(1, 1000))
	hears(1, true)
	must.OK(t, n.Throttle(1, 0))
	disturbed := func(trouble Trouble, arrives bool) time.Duration {
		d, err := newDetour(1, trouble)
		must.OK(t, err)
		began := time.Now()
		hears(1, arrives)
		took := time.Since(began)
		must.OK(t, d.close())
		return took
	}
	if took := disturbed(Trouble{Delay: 50 * time.Millisecond}, true); took < 50*time.Millisecond {
		t.Errorf("a packet that is held for 50 ms is there after %v", took)
	}
	disturbed(Trouble{Loss: 1}, false)
	hears(1, true)
}

// listen returns a function that sends packets from a node to us and says whether one arrives.
func listen(t *testing.T) func(*network, int) bool {
	t.Helper()
	c, err := net.ListenPacket("udp4", clientHost+":7000")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	number := 0
	return func(n *network, from int) bool {
		for range 5 {
			number++
			say := fmt.Sprintf("exec 3<>/dev/udp/%s/7000; echo -n %d >&3", clientHost, number)
			out, err := exec.Command("nsenter", "--net=/run/netns/"+n.namespace(from), "bash", "-c", say).CombinedOutput()
			if err != nil {
				t.Logf("%s: %v", out, err) // an unplugged one may be told so
			}
			// A packet within one machine needs no time: it is there when its sender has ended.
			if err := c.SetReadDeadline(time.Now().Add(100 * time.Millisecond)); err != nil {
				t.Fatal(err)
			}
			var buffer [16]byte
			for {
				size, _, err := c.ReadFrom(buffer[:])
				if err != nil {
					break
				}
				if string(buffer[:size]) == fmt.Sprint(number) {
					return true
				}
			}
		}
		return false
	}
}
