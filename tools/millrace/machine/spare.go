package machine

import (
	"strconv"
	"strings"
	"sync"
	"time"
)

// reserveMin is the least memory that a cache leaves available. The broker's heap and network buffers can grow by much of that
// between two looks.
const reserveMin = 512 << 20

// chosenReserveMin is reserveMin for a cache whose size the operator has chosen.
const chosenReserveMin = 128 << 20

// Spare tells a cache what the machine can spare. It is safe for concurrent use.
type Spare struct {
	kernel
	now func() time.Time

	mu     sync.Mutex // guards the last reading of the CPU times
	readAt time.Time
	idle   float64 // seconds of all CPUs
	isIdle bool
}

// NewSpare returns the Spare of this process.
func NewSpare() *Spare { return &Spare{kernel: thisKernel, now: time.Now} }

// Memory returns how many more bytes this process may take, so that a quarter of the machine's memory, and of each limit, stays
// available. It is negative if less is available, and 0 if the kernel does not tell.
func (s *Spare) Memory() int64 { return s.memoryAbove(reserveMin) }

// ChosenMemory is Memory for a cache whose size the operator has chosen. It leaves less available under a small limit.
func (s *Spare) ChosenMemory() int64 { return s.memoryAbove(chosenReserveMin) }

func (s *Spare) memoryAbove(leastReserve int64) int64 {
	meminfo := s.read("meminfo")
	total, _ := kernelBytes(meminfo, "MemTotal")
	available, err := kernelBytes(meminfo, "MemAvailable")
	if err != nil {
		return 0
	}
	limits := append(s.mappingLimits(meminfo), limit{total, total - available})
	for _, g := range limitedGroups(s.cgroups, s.self()) {
		if g.bytes < total {
			limits = append(limits, limit{g.bytes, g.used()})
		}
	}
	spare := total
	for _, l := range limits {
		spare = min(spare, l.bytes-l.used-max(l.bytes/4, leastReserve))
	}
	return spare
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
	first, _, _ := strings.Cut(s.read("stat"), "\n")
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
