package machine

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"
)

// reserveMin is the least memory that a cache leaves available. The broker's heap and network buffers can grow by much of that
// between two looks.
const reserveMin = 512 << 20

// Spare tells a cache what the machine can spare. It is safe for concurrent use.
type Spare struct {
	proc, cgroups string // where these file systems are mounted
	now           func() time.Time

	mu     sync.Mutex // guards the last reading of the CPU times
	readAt time.Time
	idle   float64 // seconds of all CPUs
	isIdle bool
}

// NewSpare returns the Spare of this process.
func NewSpare() *Spare { return &Spare{proc: "/proc", cgroups: "/sys/fs/cgroup", now: time.Now} }

// Memory returns how many more bytes this process may take, so that a quarter of the machine's memory, and of the limit of each of its
// control groups, stays available. It is negative if less is available, and 0 if the kernel does not tell.
func (s *Spare) Memory() int64 {
	text, _ := os.ReadFile(filepath.Join(s.proc, "meminfo"))
	total, _ := kernelBytes(string(text), "MemTotal")
	available, err := kernelBytes(string(text), "MemAvailable")
	if err != nil {
		return 0
	}
	spare := available - max(total/4, reserveMin)
	for dir, version2 := range cgroups(s.cgroups, filepath.Join(s.proc, "self", "cgroup"), "memory") {
		if limit, ok := memoryLimit(dir, version2); ok && limit < total {
			spare = min(spare, limit-workingSet(dir, version2, limit)-max(limit/4, reserveMin))
		}
	}
	return spare
}

// workingSet returns the memory of a control group without the page cache that the kernel reclaims first, or unknown. Kubernetes
// evicts pods by the same figure.
func workingSet(dir string, version2 bool, unknown int64) int64 {
	usage, inactive := "memory.usage_in_bytes", "total_inactive_file "
	if version2 {
		usage, inactive = "memory.current", "inactive_file "
	}
	used, ok := readNumber(filepath.Join(dir, usage))
	if !ok {
		return unknown
	}
	stat, _ := os.ReadFile(filepath.Join(dir, "memory.stat"))
	for line := range strings.Lines(string(stat)) {
		if value, found := strings.CutPrefix(line, inactive); found {
			n, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
			return used - n
		}
	}
	return used
}

const (
	// idleCores is how much CPU time must be unused for Idle.
	idleCores = 0.25
	// idleStretch is the least time between two readings. The kernel counts in hundredths of a second.
	idleStretch = 100 * time.Millisecond
)

// Idle reports whether the machine had CPU time to spare between the last two readings.
func (s *Spare) Idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	if now.Sub(s.readAt) < idleStretch {
		return s.isIdle
	}
	text, _ := os.ReadFile(filepath.Join(s.proc, "stat"))
	first, _, _ := strings.Cut(string(text), "\n")
	f := strings.Fields(first) // cpu user nice system idle iowait ...
	if len(f) < 6 {
		return false
	}
	idle, _ := strconv.ParseFloat(f[4], 64)
	waiting, _ := strconv.ParseFloat(f[5], 64)
	seconds := (idle + waiting) / 100
	s.isIdle = s.readAt.IsZero() || seconds-s.idle >= idleCores*now.Sub(s.readAt).Seconds()
	s.readAt, s.idle = now, seconds
	return s.isIdle
}
