package machine

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"testing"

	"golang.org/x/sys/unix"
)

const physical = 16 << 30

func TestLimitsOfMappingsCount(t *testing.T) {
	const none = math.MaxInt64 >> 20
	for name, c := range map[string]struct {
		data, space   int64 // MiB, as the results are
		overcommit    string
		memory, spare int64
	}{
		"none":              {none, none, "0", 16 << 10, 10 << 10},
		"ulimit -d":         {800, none, "0", 800, -12},
		"a large ulimit -d": {4096, none, "1", 4096, 2772},
		"ulimit -v":         {none, 5296, "0", 4096, 2772},
		"both":              {2048, 5296, "0", 2048, 1236},
		"strict overcommit": {none, none, "2", 8 << 10, -1 << 10},
	} {
		s := spareIn(t, map[string]string{
			"proc/meminfo":                  fmt.Sprintf("MemTotal: %d kB\nMemAvailable: %d kB\nCommitLimit: %d kB\nCommitted_AS: %d kB", 16<<20, 14<<20, 8<<20, 7<<20),
			"proc/self/status":              fmt.Sprintf("VmSize:\t%d kB\nVmData:\t%d kB", 1500<<10, 300<<10),
			"proc/sys/vm/overcommit_memory": c.overcommit,
		})
		s.rlimit = func(resource int) int64 {
			if n := map[int]int64{unix.RLIMIT_DATA: c.data, unix.RLIMIT_AS: c.space}[resource]; n != none {
				return n << 20
			}
			return math.MaxInt64
		}
		if memory, spare := s.memory(physical)>>20, s.Memory()>>20; memory != c.memory || spare != c.spare {
			t.Errorf("%s: %d MiB, of which %d are spare; want %d and %d", name, memory, spare, c.memory, c.spare)
		}
	}
}

func TestALimitIsSeenOrSaidToBeHidden(t *testing.T) {
	const unlimited, gib = "9223372036854771712", "1073741824"
	for name, c := range map[string]struct {
		self   string
		files  map[string]string
		limit  int64
		hidden bool
	}{
		"a host":                   {"0::/a", map[string]string{"cgroup/cgroup.procs": "1", "cgroup/a/cgroup.events": "", "cgroup/a/memory.max": "max"}, 0, false},
		"a namespace":              {"0::/", map[string]string{"cgroup/cgroup.events": "", "cgroup/memory.max": "max"}, 0, true},
		"without the controller":   {"0::/", map[string]string{"cgroup/cgroup.events": ""}, 0, true},
		"a namespace with a limit": {"0::/", map[string]string{"cgroup/cgroup.events": "", "cgroup/memory.max": gib}, 1 << 30, false},
		"a limit above the memory": {"0::/", map[string]string{"cgroup/cgroup.events": "", "cgroup/memory.max": gib + "00"}, 0, true},
		"lxcfs":                    {"0::/", map[string]string{"cgroup/cgroup.events": "", "proc/meminfo": "MemTotal: 1048576 kB"}, 1 << 30, false},
		"nothing is mounted":       {"0::/a", nil, 0, true},
		"version 1 is not mounted": {"4:memory:/a\n0::/", map[string]string{"cgroup/cpu/tasks": "1"}, 0, true},
		"version 1 without limits": {"4:memory:/a\n0::/", map[string]string{"cgroup/memory/memory.limit_in_bytes": unlimited}, 0, false},
		"a parent in version 1": {"4:memory:/task/box", map[string]string{
			"cgroup/memory/memory.limit_in_bytes": unlimited, "cgroup/memory/memory.stat": "rss 1\nhierarchical_memory_limit " + gib,
		}, 1 << 30, false},
		"no control groups": {"", nil, 0, false},
	} {
		files := map[string]string{"proc/self/cgroup": c.self}
		maps.Copy(files, c.files)
		k := spareIn(t, files).kernel
		if memory, hidden := k.memory(physical), k.mayHideLimit(physical); memory != cmp.Or(c.limit, physical) || hidden != c.hidden {
			t.Errorf("%s: %d bytes, hidden: %t", name, memory, hidden)
		}
	}
}
