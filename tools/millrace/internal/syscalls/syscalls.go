package syscalls

import (
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// Call is a system call that the broker can run without.
type Call struct {
	Name  string
	Cost  string // of running without it
	Minor bool   // the cost is only some speed

	number uintptr
	first  uintptr // the first argument of a probe; with zeros for the others, the call does nothing
}

// Used returns the calls that the broker makes on this machine.
func Used() []Call {
	const noFile = ^uintptr(0)
	calls := []Call{
		{Name: "mincore", number: unix.SYS_MINCORE, Cost: "reading old records takes more CPU time"},
		{Name: "cachestat", number: unix.SYS_CACHESTAT, first: noFile, Minor: true, Cost: "reading old records takes more CPU time, as it does before Linux 6.5"},
	}
	if _, err := os.Stat("/sys/devices/system/node/node1"); err == nil {
		calls = append(calls, Call{Name: "mbind", number: unix.SYS_MBIND, Minor: true, Cost: "the newest records may not stay on the NUMA node of their disk"})
	}
	return calls
}

// Denied returns the calls of Used that this process may not make. A call that the kernel lacks is not among them.
func Denied() []Call {
	return slices.DeleteFunc(Used(), func(c Call) bool {
		_, _, errno := unix.Syscall6(c.number, c.first, 0, 0, 0, 0, 0)
		return errno != unix.EPERM && errno != unix.EACCES
	})
}

// Remedy says how to allow the call, if the origin of the filter is not known.
func (c Call) Remedy() string {
	return "add " + c.Name + " to SystemCallFilter= of the systemd unit, or to the container's seccomp profile"
}
