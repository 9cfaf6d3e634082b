package netpoll

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"
)

// chunkClasses are the sizes of chunks that share mappings. Larger ones have a mapping each.
var chunkClasses = [...]int{1 << 10, 4 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 4 << 20}

const (
	landingClass = 4  // chunkClasses[landingClass] == landingBytes
	mappedClass  = -1 // a mapping of its own
	arenaBytes   = 1 << 20
	mapStepBytes = 1 << 20
)

// pageBytes is the kernel's page size: 4 KiB, or up to 64 KiB on arm64.
var pageBytes = os.Getpagesize()

// wholePages returns the part of b that consists of whole pages. The rest shares its pages with other chunks.
func wholePages(b []byte, page int) []byte {
	b = b[min(int(-uintptr(unsafe.Pointer(unsafe.SliceData(b))))&(page-1), len(b)):]
	return b[:len(b)&^(page-1)]
}

// chunk is a piece of receive memory, off the Go heap. Frames in it, the connection that fills it and the loop that
// receives into it each hold a reference. The last Release frees it. refs may be changed on any thread.
type chunk struct {
	mem     []byte
	refs    atomic.Int32
	class   int
	mapping []byte // of a mappedClass chunk: mem and unused pages behind it
	pool    *memory
	home    *stock // takes it when it is free; nil: pool does
}

// Release implements Releaser.
func (k *chunk) Release() {
	n := k.refs.Add(-1)
	if n == 0 {
		if k.home == nil || !k.home.put(k) {
			k.pool.free(k)
		}
	} else if n < 0 {
		panic(fmt.Sprintf("BUG: chunk of %d bytes released %d times too often", len(k.mem), -n))
	}
}

// memory is the budget of a server and its pool of chunks. It is safe for
// concurrent use.
type memory struct {
	total   int64 // what may be used; see admit
	reserve int64 // on top of total, for landing chunks
	used    atomic.Int64
	half    atomic.Int64 // what half frames claim of total: their chunks, or more; see Conn.admit
	// parked counts the frames that the handler holds of connections that it has paused, and parkedConns those; see Conn.park.
	parked, parkedConns atomic.Int64
	// waiting is set when a connection was refused memory. The next call that returns some clears it and calls onFree.
	waiting atomic.Bool
	onFree  func()
	// idle counts the bytes that have pages and are not in use: warm chunks, and the unused end of mappings. used and
	// idle together stay near total; see free and take.
	idle atomic.Int64

	classes [len(chunkClasses)]chunkClass
	mapped  chunkClass // free chunks of mappedClass; all are warm
}

// chunkClass has the free chunks of one size. Warm ones have pages; those of cold ones were given back to the kernel.
type chunkClass struct {
	mu      sync.Mutex
	warm    []*chunk
	cold    []*chunk
	warmMin int // fewest warm ones since the last trim: as many were not needed
}

func newMemory(total int64, loops int) *memory {
	return &memory{total: total, reserve: int64(loops) * 2 * landingBytes, onFree: func() {}}
}

// admit charges n bytes for a frame or an answer of the announced length, if enough stays free for smaller ones.
func (m *memory) admit(n, announced int) bool {
	leave := min(m.total/8, int64(announced)/4)
	if m.used.Add(int64(n)) <= m.total-leave {
		return true
	}
	m.used.Add(int64(-n)) // not uncharge: connections that wait would wake each other for ever
	return false
}

// share is what half frames may claim together, however much they announced. It is less for peers that were never
// answered, because a single client can open thousands of such connections.
func (m *memory) share(answered bool) int64 {
	if answered {
		return m.total / 8 * 3
	}
	return m.total / 8
}

// charge charges n bytes, even above the budget.
func (m *memory) charge(n int) { m.used.Add(int64(n)) }

// uncharge returns n bytes and wakes the connections that wait for memory.
func (m *memory) uncharge(n int) {
	m.used.Add(int64(-n))
	if m.waiting.Load() && m.waiting.CompareAndSwap(true, false) {
		m.onFree()
	}
}

// scarce reports whether only little may be read at a time.
func (m *memory) scarce() bool { return m.used.Load() > m.total/8*7 }

// plenty reports whether a frame may get its memory before its bytes.
func (m *memory) plenty() bool { return m.used.Load() < m.total/4 }

// classFor returns the smallest class of at least n bytes, or mappedClass.
func classFor(n int) int {
	for i, size := range chunkClasses {
		if n <= size {
			return i
		}
	}
	return mappedClass
}

// sizeFor returns the length of the chunk that alloc(n) makes.
func sizeFor(n int) int {
	if class := classFor(n); class != mappedClass {
		return chunkClasses[class]
	}
	return (n + pageBytes - 1) &^ (pageBytes - 1)
}

// alloc returns a chunk of at least n bytes with one reference. The caller must have charged its size.
func (m *memory) alloc(n int) *chunk {
	class := classFor(n)
	if class == mappedClass {
		return m.takeMapped(sizeFor(n))
	}
	k := m.take(class)
	k.refs.Store(1)
	return k
}

func (m *memory) take(class int) *chunk {
	c := &m.classes[class]
	c.mu.Lock()
	if n := len(c.warm); n > 0 {
		k := c.warm[n-1]
		c.warm = c.warm[:n-1]
		c.warmMin = min(c.warmMin, n-1)
		c.mu.Unlock()
		m.addIdle(-len(k.mem))
		return k
	}
	c.mu.Unlock()
	m.makeRoom()
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.cold) == 0 {
		size := chunkClasses[class]
		arena := mapMemory(max(arenaBytes, size))
		for len(arena) > 0 {
			c.cold = append(c.cold, &chunk{mem: arena[:size:size], class: class, pool: m})
			arena = arena[size:]
		}
	}
	n := len(c.cold)
	k := c.cold[n-1]
	c.cold = c.cold[:n-1]
	return k
}

// takeMapped returns a chunk of size bytes with a mapping of its own and one reference. It prefers a mapping that has
// pages, because the kernel takes as long to clear new ones as the socket takes to fill them.
func (m *memory) takeMapped(size int) *chunk {
	c := &m.mapped
	c.mu.Lock()
	best := -1
	for i, k := range c.warm {
		n := len(k.mapping)
		if best < 0 || n >= size && n < len(c.warm[best].mapping) || n > len(c.warm[best].mapping) && len(c.warm[best].mapping) < size {
			best = i
		}
	}
	if best < 0 {
		c.mu.Unlock()
		m.makeRoom()
		k := &chunk{mem: mapMemory(size), class: mappedClass, pool: m}
		k.mapping = k.mem
		k.refs.Store(1)
		return k
	}
	k := c.warm[best]
	c.warm = slices.Delete(c.warm, best, best+1)
	c.warmMin = min(c.warmMin, len(c.warm))
	c.mu.Unlock()
	k.refs.Store(1)
	k.mem = k.mapping[:min(size, len(k.mapping))]
	m.addIdle(-len(k.mem))
	if len(k.mem) < size {
		m.grow(k, size)
	}
	return k
}

// makeRoom is called before new pages are touched. If these do not fit beside the warm chunks, which have other sizes,
// it gives the warm ones back.
func (m *memory) makeRoom() {
	if m.used.Load()+m.idle.Load() > m.total {
		m.trimTo(func(c *chunkClass) int { return len(c.warm) })
	}
}

// grow makes a mapped chunk with one reference longer, without copying.
// The caller has charged the difference.
func (m *memory) grow(k *chunk, size int) {
	if k.class != mappedClass || k.refs.Load() != 1 {
		panic("BUG: grow of a shared chunk")
	}
	if size <= len(k.mapping) {
		m.addIdle(len(k.mem) - size)
		k.mem = k.mapping[:size]
		return
	}
	m.addIdle(len(k.mem) - len(k.mapping))
	m.makeRoom()
	k.mapping = remapMemory(k.mapping, size)
	k.mem = k.mapping
}

// freeMapped keeps the mapping for the next large frame, or unmaps it.
func (m *memory) freeMapped(k *chunk) {
	poison(k.mem)
	if m.idle.Load()+int64(len(k.mem)) > m.total/4 || m.scarce() {
		m.addIdle(len(k.mem) - len(k.mapping))
		unmapMemory(k.mapping)
		k.mapping = nil
		return
	}
	m.addIdle(len(k.mem))
	m.mapped.mu.Lock()
	m.mapped.warm = append(m.mapped.warm, k)
	m.mapped.mu.Unlock()
}

func (m *memory) free(k *chunk) {
	size := len(k.mem)
	k.home = nil
	if k.class == mappedClass {
		m.freeMapped(k)
	} else {
		poison(k.mem)
		c := &m.classes[k.class]
		warm := size < pageBytes || m.idle.Load()+int64(size) <= m.total/4 && !m.scarce()
		if warm {
			m.addIdle(size)
		} else {
			dropPages(k.mem)
		}
		c.mu.Lock()
		if warm {
			c.warm = append(c.warm, k)
		} else {
			c.cold = append(c.cold, k)
		}
		c.mu.Unlock()
	}
	m.uncharge(size)
}

// addIdle counts warm bytes. Chunks below a page cannot be given back alone and
// are too few to count.
func (m *memory) addIdle(n int) {
	if n >= pageBytes || n <= -pageBytes {
		m.idle.Add(int64(n))
	}
}

// trim gives the pages of chunks that were not needed since the last call back to the kernel. It reports whether there
// are more to check later.
func (m *memory) trim() (more bool) {
	return m.trimTo(func(c *chunkClass) int { return min(c.warmMin, len(c.warm)) })
}

// trimTo makes the oldest warm chunks of each class cold, as many as count returns.
func (m *memory) trimTo(count func(*chunkClass) int) (more bool) {
	more = m.trimMapped(count)
	for i := range m.classes {
		c := &m.classes[i]
		if chunkClasses[i] < pageBytes {
			continue
		}
		c.mu.Lock()
		n := count(c)
		for _, k := range c.warm[:n] {
			dropPages(k.mem)
		}
		m.addIdle(-n * chunkClasses[i])
		c.cold = append(c.cold, c.warm[:n]...)
		rest := copy(c.warm, c.warm[n:])
		clear(c.warm[rest:])
		c.warm = c.warm[:rest]
		c.warmMin = rest
		more = more || rest > 0
		c.mu.Unlock()
	}
	return more
}

// trimMapped is trimTo for chunks that have a mapping each.
func (m *memory) trimMapped(count func(*chunkClass) int) (more bool) {
	c := &m.mapped
	c.mu.Lock()
	defer c.mu.Unlock()
	n := count(c)
	for _, k := range c.warm[:n] {
		m.addIdle(-len(k.mapping))
		unmapMemory(k.mapping)
		k.mem, k.mapping = nil, nil
	}
	c.warm = slices.Delete(c.warm, 0, n)
	c.warmMin = len(c.warm)
	return len(c.warm) > 0
}
