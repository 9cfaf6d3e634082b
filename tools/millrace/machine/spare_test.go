package machine

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"millrace/internal/testkit/must"
)

func spareIn(t *testing.T, files map[string]string) *Spare {
	root := t.TempDir()
	for file, text := range files {
		must.OK(t, os.MkdirAll(filepath.Dir(filepath.Join(root, file)), 0o755))
		must.OK(t, os.WriteFile(filepath.Join(root, file), []byte(text+"\n"), 0o644))
	}
	unlimited := func(int) int64 { return math.MaxInt64 }
	return &Spare{kernel: kernel{proc: filepath.Join(root, "proc"), cgroups: filepath.Join(root, "cgroup"), rlimit: unlimited}, now: time.Now}
}

func TestSpareMemoryIsWhatTheTightestLimitLeaves(t *testing.T) {
	const mib = 1 << 20
	n := func(mibs int64) string { return fmt.Sprint(mibs * mib) }
	for name, c := range map[string]struct {
		available int64 // MiB, of 16 GiB
		self      string
		files     map[string]string
		want      int64
	}{
		"a free machine":    {available: 14 << 10, want: 10 << 10},
		"a large neighbour": {available: 3 << 10, want: -1 << 10},
		"a container": {14 << 10, "0::/a", map[string]string{
			"a/memory.max": n(4096), "a/memory.current": n(2000), "a/memory.stat": "anon 1\ninactive_file " + n(1000),
		}, 2072},
		"a small container": {14 << 10, "0::/a", map[string]string{"a/memory.max": n(512), "a/memory.current": n(100)}, -100},
		"memory.high of the parent": {14 << 10, "0::/a/b", map[string]string{
			"a/b/memory.max": "max", "a/memory.max": n(8192), "a/memory.high": n(4096), "a/memory.current": n(3500),
		}, -428},
		"version 1": {14 << 10, "4:memory:/a", map[string]string{
			"memory/memory.limit_in_bytes": "9223372036854771712", "memory/a/memory.limit_in_bytes": n(4096),
			"memory/a/memory.usage_in_bytes": n(2000), "memory/a/memory.stat": "inactive_file 1\ntotal_inactive_file " + n(1000),
		}, 2072},
		"after a replay": {14 << 10, "0::/a", map[string]string{
			"a/memory.max": n(4096), "a/memory.current": n(4090),
			"a/memory.stat": "active_file " + n(3000) + "\ninactive_file " + n(90) + "\nfile_dirty " + n(50) + "\nfile_writeback " + n(10) + "\nslab_reclaimable " + n(20),
		}, 2032},
		"after a replay in version 1": {14 << 10, "4:memory:/a", map[string]string{
			"memory/a/memory.limit_in_bytes": n(4096), "memory/a/memory.usage_in_bytes": n(4090),
			"memory/a/memory.stat": "total_active_file " + n(3090) + "\ntotal_dirty " + n(50) + "\ntotal_writeback " + n(10),
		}, 2012},
		"a parent of version 1 that is out of view": {14 << 10, "4:memory:/task/box", map[string]string{
			"memory/memory.limit_in_bytes": "9223372036854771712", "memory/memory.usage_in_bytes": n(300),
			"memory/memory.stat": "hierarchical_memory_limit " + n(768),
		}, -44},
	} {
		files := map[string]string{"proc/meminfo": fmt.Sprintf("MemTotal: %d kB\nMemAvailable: %d kB", 16<<20, c.available<<10), "proc/self/cgroup": c.self}
		for file, text := range c.files {
			files["cgroup/"+file] = text
		}
		if got := spareIn(t, files).Memory(); got != c.want*mib {
			t.Errorf("%s: %d MiB, want %d", name, got/mib, c.want)
		}
	}
	if got := spareIn(t, nil).Memory(); got != 0 {
		t.Errorf("%d bytes are spare without /proc", got)
	}
}

func TestAChosenCacheFitsIntoASmallContainer(t *testing.T) {
	s := spareIn(t, map[string]string{
		"proc/meminfo": "MemTotal: 16777216 kB\nMemAvailable: 14000000 kB", "proc/self/cgroup": "0::/a",
		"cgroup/a/memory.max": fmt.Sprint(512 << 20), "cgroup/a/memory.current": fmt.Sprint(100 << 20),
	})
	if got := s.ChosenMemory() >> 20; got != 284 {
		t.Errorf("%d MiB are spare", got)
	}
}

func TestIdleFollowsTheCPUTimes(t *testing.T) {
	s, now := spareIn(t, map[string]string{"proc/stat": ""}), time.Now()
	s.now = func() time.Time { return now }
	for _, c := range []struct {
		idle, waiting int
		want          bool
	}{{1000, 0, true}, {1010, 0, false}, {1010, 50, true}, {1020, 55, false}, {1120, 55, true}} {
		must.OK(t, os.WriteFile(filepath.Join(s.proc, "stat"), fmt.Appendf(nil, "cpu  1 2 3 %d %d 6\ncpu0 1", c.idle, c.waiting), 0o644))
		if now = now.Add(time.Second); s.Idle() != c.want {
			t.Errorf("%+v", c)
		}
	}
}
