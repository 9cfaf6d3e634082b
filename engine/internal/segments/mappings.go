package segments

import (
	"slices"
	"sync"
	"time"

	"millrace/engine/disk"
)

// mappingIdle is how long a mapping stays without a read. Mapped pages count as the process's memory, and are reclaimed last.
const mappingIdle = 2 * time.Second

// mappings is the kept files that are mapped into memory. A socket takes many short batches from there in one call, with one copy.
type mappings struct {
	limit int64

	mu    sync.Mutex // inner to all; held while a file is mapped, and not while one is unmapped
	list  []*mapping // least recently used first
	bytes int64      // also of those that have left the list and are still in use
}

// mapping is one mapped file. mappings.mu guards refs, used and dropped.
type mapping struct {
	from    *mappings
	key     fileKey
	mem     []byte
	refs    int
	used    time.Time
	dropped bool
}

// get returns the mapping of a kept file with one reference, or nil if the limit or the kernel does not allow it.
func (c *mappings) get(f *openFile, now time.Time) *mapping {
	if m := c.find(f.key, now); m != nil {
		return m
	}
	size, err := f.Size()
	if err != nil || size > c.limit {
		return nil
	}
	c.drop(func(m *mapping) bool { return m.refs == 0 && c.bytes+size > c.limit })
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.bytes+size > c.limit {
		return nil
	}
	mem, err := disk.Map(f, size)
	if err != nil {
		return nil
	}
	m := &mapping{from: c, key: f.key, mem: mem, refs: 1, used: now}
	c.list, c.bytes = append(c.list, m), c.bytes+size
	return m
}

func (c *mappings) find(key fileKey, now time.Time) *mapping {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.list, func(m *mapping) bool { return m.key == key })
	if i < 0 {
		return nil
	}
	m := c.list[i]
	m.refs, m.used = m.refs+1, now
	c.list = append(slices.Delete(c.list, i, i+1), m)
	return m
}

// drop ends the mappings that match, each after its last use. match is called with mu held, for the least recently used one first.
func (c *mappings) drop(match func(*mapping) bool) {
	var unused []*mapping
	c.mu.Lock()
	c.list = slices.DeleteFunc(c.list, func(m *mapping) bool {
		if m.dropped = match(m); m.dropped && m.refs == 0 {
			unused, c.bytes = append(unused, m), c.bytes-int64(len(m.mem))
		}
		return m.dropped
	})
	c.mu.Unlock()
	for _, m := range unused {
		disk.Unmap(m.mem)
	}
}

func (m *mapping) release() {
	c := m.from
	c.mu.Lock()
	m.refs--
	last := m.dropped && m.refs == 0
	if last {
		c.bytes -= int64(len(m.mem))
	}
	c.mu.Unlock()
	if last {
		disk.Unmap(m.mem)
	}
}
