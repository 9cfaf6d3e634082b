package machine

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// limit is one bound on the memory of this process, and how much of it is taken.
type limit struct{ bytes, used int64 }

// kernel finds the limits of this process.
type kernel struct {
	proc, cgroups string                   // where these file systems are mounted
	rlimit        func(resource int) int64 // the soft limit; math.MaxInt64 if there is none
}

var thisKernel = kernel{proc: "/proc", cgroups: "/sys/fs/cgroup", rlimit: softLimit}

func softLimit(resource int) int64 {
	var r unix.Rlimit
	if unix.Getrlimit(resource, &r) != nil {
		return math.MaxInt64
	}
	return int64(min(r.Cur, math.MaxInt64))
}

// Memory is the memory in bytes that this process may use: the machine's, or the lowest limit of its control groups and its mappings.
func Memory() (int64, error) {
	total, err := physicalMemory()
	if err != nil {
		return 0, err
	}
	return thisKernel.memory(total), nil
}

// LimitMayBeHidden reports whether this process sees no memory limit, although a control group outside its view may have one.
// The kernel would then kill it far below Memory, without a warning.
func LimitMayBeHidden() bool {
	total, err := physicalMemory()
	return err == nil && thisKernel.mayHideLimit(total)
}

func physicalMemory() (int64, error) {
	var info unix.Sysinfo_t // not /proc/meminfo: an empty root has no /proc
	if err := unix.Sysinfo(&info); err != nil {
		return 0, fmt.Errorf("sysinfo: %w", err)
	}
	return int64(info.Totalram) * int64(info.Unit), nil
}

func (k kernel) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(k.proc, name))
	return string(text)
}

func (k kernel) self() string { return filepath.Join(k.proc, "self", "cgroup") }

func (k kernel) memory(physical int64) int64 {
	memory := k.resident(physical)
	for _, l := range k.mappingLimits(k.read("meminfo")) {
		memory = min(memory, l.bytes)
	}
	return memory
}

// resident returns how much of the machine's memory the process may have resident. In a container, lxcfs shows a limit as MemTotal.
func (k kernel) resident(physical int64) int64 {
	if shown, err := kernelBytes(k.read("meminfo"), "MemTotal"); err == nil {
		physical = min(physical, shown)
	}
	if bytes, ok := cgroupMemory(k.cgroups, k.self()); ok {
		return min(physical, bytes)
	}
	return physical
}

func (k kernel) mayHideLimit(physical int64) bool {
	const drift = 64 << 20 // a balloon may change the machine's memory between two readings
	return k.resident(physical) > physical-drift && cgroupsOutOfView(k.cgroups, k.self())
}

// mappingLimits returns the limits that count mapped memory, whether or not it is resident. Go's runtime ends a process that meets one.
func (k kernel) mappingLimits(meminfo string) (limits []limit) {
	if data, space := k.rlimit(unix.RLIMIT_DATA), k.rlimit(unix.RLIMIT_AS); min(data, space) < math.MaxInt64 {
		status := k.read("self/status")
		used, _ := kernelBytes(status, "VmData")
		all, _ := kernelBytes(status, "VmSize") // also has the code, and the addresses that the runtime has only reserved
		limits = append(limits, limit{min(data, space-(all-used)), used})
	}
	if strings.TrimSpace(k.read("sys/vm/overcommit_memory")) == "2" {
		if bytes, err := kernelBytes(meminfo, "CommitLimit"); err == nil {
			used, _ := kernelBytes(meminfo, "Committed_AS")
			limits = append(limits, limit{bytes, used})
		}
	}
	return limits
}
