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

// limitedGroup is a control group with a memory limit.
type limitedGroup struct {
	dir      string
	version2 bool
	bytes    int64
}

// limitedGroups returns the limits of this process's control groups. Above memory.high the kernel throttles a process instead of killing
// it. Without a limit, version 2 has "max" or no file, and version 1 a number beyond any memory.
func limitedGroups(root, self string) (groups []limitedGroup) {
	askedAbove := false
	for dir, version2 := range cgroups(root, self, "memory") {
		names := []string{"memory.limit_in_bytes"}
		if version2 {
			names = []string{"memory.max", "memory.high"}
		}
		for _, name := range names {
			if n, ok := readNumber(filepath.Join(dir, name)); ok {
				groups = append(groups, limitedGroup{dir, version2, n})
			}
		}
		if !version2 && !askedAbove { // version 1 also tells the limit of the groups that are out of view
			var n int64
			if n, askedAbove = memoryStat(dir)["hierarchical_memory_limit"]; askedAbove {
				groups = append(groups, limitedGroup{dir, version2, n})
			}
		}
	}
	return groups
}

// cgroupMemory is the smallest memory limit of this process's control groups.
func cgroupMemory(root, self string) (limit int64, ok bool) {
	for _, g := range limitedGroups(root, self) {
		if !ok || g.bytes < limit {
			limit, ok = g.bytes, true
		}
	}
	return limit, ok
}

// cgroupsOutOfView reports whether a control group whose limit cannot be read may be above this process. That is so where the groups
// are not mounted, and in a namespace of version 2, whose top has the files that the real root lacks.
func cgroupsOutOfView(root, self string) bool {
	var inVersion1, inVersion2 bool
	for _, version2 := range cgroups(root, self, "memory") {
		inVersion1, inVersion2 = inVersion1 || !version2, inVersion2 || version2
	}
	if inVersion1 {
		return len(limitedGroups(root, self)) == 0
	}
	mounted, _ := os.ReadDir(root)
	return inVersion2 && (len(mounted) == 0 || slices.ContainsFunc(mounted, func(e os.DirEntry) bool { return e.Name() == "cgroup.events" }))
}

// used returns the memory of the group without what the kernel frees at the limit, as MemAvailable does for the machine. Active pages
// of the page cache are freed too. If the kernel does not tell, all counts as used.
func (g limitedGroup) used() int64 {
	usage, prefix, unwritten := "memory.usage_in_bytes", "total_", "total_"
	if g.version2 {
		usage, prefix, unwritten = "memory.current", "", "file_"
	}
	used, ok := readNumber(filepath.Join(g.dir, usage))
	if !ok {
		return g.bytes
	}
	stat := memoryStat(g.dir)
	clean := stat[prefix+"active_file"] + stat[prefix+"inactive_file"] - stat[unwritten+"dirty"] - stat[unwritten+"writeback"]
	return max(used-max(clean, 0)-stat["slab_reclaimable"], 0)
}

// memoryStat reads the memory.stat of a group.
func memoryStat(dir string) map[string]int64 {
	text, _ := os.ReadFile(filepath.Join(dir, "memory.stat"))
	stat := map[string]int64{}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		if n, err := strconv.ParseInt(value, 10, 64); err == nil {
			stat[key] = n
		}
	}
	return stat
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
