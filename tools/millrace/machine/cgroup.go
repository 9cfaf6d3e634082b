package machine

import (
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// cgroups returns the directories that may limit a controller for this process, and whether they are of version 2: those of its control
// group and of all above it. root is where the groups are mounted, self is the process's cgroup file in /proc. Version 2 has one hierarchy,
// version 1 one for each controller; a machine may have both. In a container the root often is the group itself, whose path is the host's then.
func cgroups(root, self, controller string) iter.Seq2[string, bool] {
	return func(yield func(dir string, version2 bool) bool) {
		text, err := os.ReadFile(self)
		if err != nil {
			return
		}
		for line := range strings.Lines(string(text)) {
			f := strings.SplitN(strings.TrimSpace(line), ":", 3) // hierarchy:controllers:group
			if len(f) != 3 {
				continue
			}
			top, version2 := root, f[0] == "0" && f[1] == ""
			if !version2 {
				if !slices.Contains(strings.Split(f[1], ","), controller) {
					continue
				}
				top = filepath.Join(root, controller)
			}
			for dir := filepath.Join(top, filepath.Clean("/"+f[2])); strings.HasPrefix(dir, top); dir = filepath.Dir(dir) {
				if !yield(dir, version2) {
					return
				}
			}
		}
	}
}

// cgroupMemory is the smallest memory limit of this process's control groups.
func cgroupMemory(root, self string) (limit int64, ok bool) {
	for dir, version2 := range cgroups(root, self, "memory") {
		if n, limited := memoryLimit(dir, version2); limited && (!ok || n < limit) {
			limit, ok = n, true
		}
	}
	return limit, ok
}

// memoryLimit returns the limit of one control group. Above memory.high the kernel throttles a process instead of killing it. Without a
// limit, version 2 has "max" or no file, and version 1 a number beyond any memory.
func memoryLimit(dir string, version2 bool) (limit int64, ok bool) {
	if !version2 {
		return readNumber(filepath.Join(dir, "memory.limit_in_bytes"))
	}
	for _, name := range []string{"memory.max", "memory.high"} {
		if n, found := readNumber(filepath.Join(dir, name)); found && (!ok || n < limit) {
			limit, ok = n, true
		}
	}
	return limit, ok
}

func readNumber(path string) (n int64, ok bool) {
	text, _ := os.ReadFile(path)
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return n, err == nil
}

// Throttled returns the share of periods in which the control group of this process, or one above it, had used up its processor time and
// stood still until the next one began. ok is false if there is no such limit.
func Throttled() (share float64, ok bool) {
	return cgroupThrottled("/sys/fs/cgroup", "/proc/self/cgroup")
}

func cgroupThrottled(root, self string) (share float64, ok bool) {
	for dir := range cgroups(root, self, "cpu") {
		if periods, stopped := throttleCounts(filepath.Join(dir, "cpu.stat")); periods > 0 {
			share, ok = max(share, stopped/periods), true
		}
	}
	return share, ok
}

// throttleCounts reads a cpu.stat. The root of version 2, and groups without a limit, have no periods.
func throttleCounts(name string) (periods, stopped float64) {
	text, err := os.ReadFile(name)
	if err != nil {
		return 0, 0
	}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		n, err := strconv.ParseFloat(value, 64)
		switch {
		case err != nil:
		case key == "nr_periods":
			periods = n
		case key == "nr_throttled":
			stopped = n
		}
	}
	return periods, stopped
}
