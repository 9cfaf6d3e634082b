package machine

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestCgroupMemoryIsTheSmallestLimitOnTheWayUp(t *testing.T) {
	root := t.TempDir()
	self := filepath.Join(root, "self")
	write := func(path, text string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(self, "0::/a/b\n")
	write(filepath.Join(root, "a/b/memory.max"), "max\n")
	if limit, ok := cgroupMemory(root, self); ok {
		t.Errorf("no limit is set, got %d", limit)
	}
	write(filepath.Join(root, "a/memory.max"), "4096\n")
	write(filepath.Join(root, "a/b/memory.max"), "8192\n")
	if limit, ok := cgroupMemory(root, self); !ok || limit != 4096 {
		t.Errorf("limit %d, %t; want 4096", limit, ok)
	}
}

// Version 1 has a hierarchy for each controller. In a container the group's path is the host's, and the root is the group.
func TestMemoryLimitsOfControlGroupsVersionOne(t *testing.T) {
	for name, c := range map[string]struct {
		self  string
		files map[string]string
		want  int64
	}{
		"host": {"9:memory:/system.slice/a.service\n3:cpu,cpuacct:/\n", map[string]string{
			"memory/memory.limit_in_bytes": "9223372036854771712", "memory/system.slice/memory.limit_in_bytes": "8192",
			"memory/system.slice/a.service/memory.limit_in_bytes": "16384",
		}, 8192},
		"container":       {"11:hugetlb,memory:/docker/0123\n", map[string]string{"memory/memory.limit_in_bytes": "4294967296"}, 4 << 30},
		"both versions":   {"5:memory:/a\n0::/a\n", map[string]string{"memory/a/memory.limit_in_bytes": "4096", "unified/a/cgroup.procs": "1"}, 4096},
		"memory.high":     {"0::/a\n", map[string]string{"a/memory.max": "max", "a/memory.high": "8192"}, 8192},
		"other namespace": {"0::/../b\n", map[string]string{"memory.max": "12288"}, 12288},
		"none":            {"5:cpu:/a\n", map[string]string{"memory/a/memory.limit_in_bytes": "4096"}, 0},
	} {
		root := filepath.Join(t.TempDir(), "cgroup")
		self := filepath.Join(t.TempDir(), "self")
		for file, text := range c.files {
			path := filepath.Join(root, file)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text+"\n"), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.WriteFile(self, []byte(c.self), 0o644); err != nil {
			t.Fatal(err)
		}
		if limit, ok := cgroupMemory(root, self); limit != c.want || ok != (c.want != 0) {
			t.Errorf("%s: %d, %t; want %d", name, limit, ok, c.want)
		}
	}
}

func TestThrottledIsTheWorstOnTheWayUp(t *testing.T) {
	const limited = "usage_usec 10\nnr_periods 200\nnr_throttled 50\nthrottled_usec 7\n"
	for name, c := range map[string]struct {
		self  string
		files map[string]string
		want  float64
		ok    bool
	}{
		"pod above the container": {"0::/pod/container\n", map[string]string{"pod/cpu.stat": limited, "pod/container/cpu.stat": "nr_periods 100\nnr_throttled 1\n"}, 0.25, true},
		"never used up":           {"0::/a\n", map[string]string{"a/cpu.stat": "nr_periods 9\nnr_throttled 0\n"}, 0, true},
		"no limit":                {"0::/a\n", map[string]string{"a/cpu.stat": "usage_usec 10\nnr_periods 0\nnr_throttled 0\n"}, 0, false},
		"version 1":               {"4:cpu,cpuacct:/docker/0123\n9:memory:/\n", map[string]string{"cpu/cpu.stat": limited, "cpu.stat": "nr_periods 1\nnr_throttled 1\n"}, 0.25, true},
		"none":                    {"", nil, 0, false},
	} {
		root := filepath.Join(t.TempDir(), "cgroup")
		self := filepath.Join(t.TempDir(), "self")
		for file, text := range c.files {
			path := filepath.Join(root, file)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.WriteFile(self, []byte(c.self), 0o644); err != nil {
			t.Fatal(err)
		}
		if share, ok := cgroupThrottled(root, self); share != c.want || ok != c.ok {
			t.Errorf("%s: %v, %t; want %v, %t", name, share, ok, c.want, c.ok)
		}
	}
}

func TestFieldsOfTheKernelAreInBytes(t *testing.T) {
	if n, err := kernelBytes("MemFree: 1 kB\nMemTotal:       16384 kB\n", "MemTotal"); err != nil || n != 16<<20 {
		t.Errorf("%d, %v", n, err)
	}
	if _, err := kernelBytes("x", "MemTotal"); err == nil {
		t.Error("a missing field is no error")
	}
}

func TestDiskOfADirectoryToBeIsThatOfItsParent(t *testing.T) {
	dir := t.TempDir()
	total, free, err := Disk(filepath.Join(dir, "not", "yet"))
	if err != nil || total <= 0 || free > total {
		t.Errorf("total %d, free %d, %v", total, free, err)
	}
	if existing, err := Existing(filepath.Join(dir, "not", "yet")); err != nil || existing != dir {
		t.Errorf("%s, %v", existing, err)
	}
}

func TestMemoryAndCoresAreThere(t *testing.T) {
	if m, err := Memory(); err != nil || m < 1<<20 || Cores() < 1 {
		t.Errorf("memory %d, cores %d, %v", m, Cores(), err)
	}
}

func TestWhatProcessesTakeIsSeen(t *testing.T) {
	now, peak, err := ProcessMemory(os.Getpid())
	if err != nil || now < 1<<20 || peak < now {
		t.Errorf("memory %d, at most %d, %v", now, peak, err)
	}
	if _, err := ProcessCPU(os.Getpid()); err != nil {
		t.Error(err)
	}
	if _, err := ProcessCPU(-1); err == nil {
		t.Error("no process is no error")
	}
	before := CPUTicks()
	if later := CPUTicks(); before.Total <= 0 || later.Total < before.Total || later.StolenSince(before) < 0 {
		t.Errorf("%+v, then %+v", before, later)
	}
}

func TestMountOptionsAreThoseOfTheDevice(t *testing.T) {
	const mounts = `24 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw,discard
31 24 8:1 / /data rw,noatime,discard - xfs /dev/sda1 rw,attr2,inode64
`
	for number, want := range map[string]bool{"254:0": true, "8:1": false, "8:2": false} {
		if got := hasMountOption(mounts, number, "discard"); got != want {
			t.Errorf("%s: %v", number, got)
		}
	}
}

func TestCPUIsNamedOnArm(t *testing.T) {
	for cpuinfo, want := range map[string]string{
		"processor\t: 0\nmodel name\t: AMD EPYC\n\nprocessor\t: 1\nmodel name\t: other\n":   "AMD EPYC",
		"processor\t: 0\nCPU implementer\t: 0x41\nCPU architecture: 8\nCPU part\t: 0xd0c\n": "ARMv8 (implementer 0x41, part 0xd0c)",
	} {
		if got := cpuModel(cpuinfo); got != want {
			t.Errorf("the CPU is %q, want %q", got, want)
		}
	}
}
