package segments

import (
	"slices"
	"time"

	"millrace/engine/disk"
)

// Beyond its least size a ReadMemory grows in the background, while the machine has room and reads evict each other or find all slabs in use.
// New pages cost up to thirty times as much in a virtual machine as on bare metal, so the growth is limited by the time that it takes.

const (
	tendPeriod = 200 * time.Millisecond
	// Growth takes 1/growShare of one core. It takes 1/hurryShare while evicted bytes are read again from a slow disk, which
	// delivers less than slowBytes in a tendPeriod.
	growShare, hurryShare = 64, 2
	slowBytes             = 64 << 20
	// spareMin is what the machine must have left. It exceeds what the cache of recent records asks for, so that one gets the memory first.
	spareMin = 128 << 20
	// slabKept is how long a slab outlives its last read.
	slabKept = 5 * time.Minute
	// evictedMax bounds the files of which a growth remembers what was evicted.
	evictedMax = 1024
)

// growth is what a ReadMemory knows of its need for more slabs. ReadMemory.mu guards it.
type growth struct {
	evictedTo    map[keptKey]int64 // the highest start of an evicted extent
	short, again bool              // since the last call of tend
	read         int               // bytes in that time
	tending      bool
	credit       time.Duration // for new pages; only tend uses it
}

func (g *growth) noteEvicted(extents []*extent) {
	if g.evictedTo == nil || len(g.evictedTo) > evictedMax {
		g.evictedTo = make(map[keptKey]int64)
	}
	for _, x := range extents {
		g.evictedTo[x.file], g.short = max(g.evictedTo[x.file], x.from), true
	}
}

func (g *growth) noteRead(x *extent) {
	g.read, g.again = g.read+len(x.blocks), g.again || x.from <= g.evictedTo[x.file]
}

// tendLater sees to it that tend runs as long as there are slabs. mu must be held.
func (m *ReadMemory) tendLater() {
	if !m.growth.tending && len(m.slabs) > 0 && m.spare != nil {
		m.growth.tending = true
		time.AfterFunc(tendPeriod, m.tend)
	}
}

func (m *ReadMemory) tend() {
	m.adjust()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.growth.tending = false
	m.tendLater()
}

// adjust lets the memory follow the reads and the machine's spare memory.
func (m *ReadMemory) adjust() {
	g, spare := &m.growth, m.spare()-spareMin
	m.mu.Lock()
	short, hurries, limit := g.short, g.again && g.read < slowBytes, min(max(m.bytes()+spare, m.least), m.most)
	room := limit - m.bytes()
	for _, s := range m.slabs {
		if s.idle += tendPeriod; s.used {
			s.idle, s.used = 0, false
		}
	}
	m.mu.Unlock()
	m.free(func(s *slab) bool { return m.bytes() > limit || s.idle > slabKept && !s.used })
	m.mu.Lock()
	g.short, g.again, g.read = false, false, 0
	m.mu.Unlock()
	if short {
		share := time.Duration(growShare)
		if hurries {
			share = hurryShare
		}
		for g.credit = min(g.credit, 0) + tendPeriod/share; g.credit > 0 && room >= m.slabBytes && m.grow(); {
			room -= m.slabBytes
		}
	}
}

// grow adds an empty slab as the oldest, which the next read takes.
func (m *ReadMemory) grow() bool {
	began := time.Now()
	mem, err := disk.NewSlab(int(m.slabBytes))
	if err != nil {
		return false
	}
	mem.Populate()
	m.growth.credit -= min(time.Since(began), tendPeriod)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.slabs = slices.Insert(m.slabs, 0, &slab{from: m, mem: mem})
	return true
}
