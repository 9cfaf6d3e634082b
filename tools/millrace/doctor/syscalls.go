package doctor

import (
	"context"
	"fmt"

	"millrace/tools/millrace/internal/syscalls"
)

// syscallsCheck names the system calls that are denied to this process, and those that the service's filter denies.
func syscallsCheck(_ context.Context, o Options) (findings []Finding) {
	for _, c := range syscalls.Denied() {
		findings = append(findings, deniedCall(c, "to this process", c.Remedy()))
	}
	if o.Service == nil {
		return findings
	}
	uring := syscalls.Call{Name: "io_uring_setup", Cost: "the WAL is written by threads instead, which takes more CPU time"}
	for _, c := range append(syscalls.Used(), uring) {
		if !o.Service.MayCall(c.Name) {
			advice := fmt.Sprintf("systemctl edit %s, and add SystemCallFilter=%s under [Service]", o.Service.Name, c.Name)
			switch c.Name {
			case uring.Name:
				advice += ", and the same for io_uring_enter and io_uring_register"
			case "cachestat":
				advice += "; systemd ignores that name if its libseccomp is older than 2.5.5"
			}
			findings = append(findings, deniedCall(c, "to the service", advice))
		}
	}
	return findings
}

func deniedCall(c syscalls.Call, to, advice string) Finding {
	text := fmt.Sprintf("%s is denied %s: %s", c.Name, to, c.Cost)
	if c.Minor {
		return note("system calls", text, advice)
	}
	return weak("system calls", text, advice)
}
