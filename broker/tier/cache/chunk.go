package cache

import (
	"container/list"
	"io"
	"os"

	"millrace/engine"
	"millrace/engine/disk"
)

type state int

const (
	idle state = iota
	active
	awaited
	states
)

// Chunk is a chunk in the cache. Its methods may be called only while it is pinned.
type Chunk struct {
	cache  *Cache
	key    Key
	charge int64
	path   string // empty if the chunk is in mem
	mem    []byte
	note   any

	// Cache.mu guards the rest.
	pins  int
	file  disk.File // open only while the chunk is pinned, so that the cache needs few descriptors
	state state
	place *list.Element // nil after the eviction
	stale bool          // not used since the last call of Age
}

// Note returns what was passed to Room.Fill.
func (k *Chunk) Note() any { return k.note }

// InMemory reports whether ReadAt and Span work without waiting for the disk.
func (k *Chunk) InMemory() bool { return k.path == "" }

// Release ends a pin.
func (k *Chunk) Release() {
	c := k.cache
	var file disk.File
	c.mu.Lock()
	if k.pins--; k.pins == 0 {
		file, k.file = k.file, nil
		if k.place == nil {
			c.free(k)
		}
	}
	c.mu.Unlock()
	if file != nil {
		_ = file.Close()
	}
}

// Used records a read. toEnd means that the reader does not need the chunk again.
func (k *Chunk) Used(toEnd bool) {
	c := k.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case k.place == nil:
	case toEnd:
		c.move(k, idle)
	default:
		c.move(k, active)
	}
}

// Fail evicts a chunk whose file cannot be read, and stops the use of the disk for a while.
func (k *Chunk) Fail() {
	c := k.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if k.place != nil {
		c.evict(k)
		c.diskFailed()
	}
}

func (k *Chunk) open() (disk.File, error) {
	c := k.cache
	c.mu.Lock()
	file := k.file
	c.mu.Unlock()
	if file != nil {
		return file, nil
	}
	file, err := c.fs.OpenFile(k.path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	if k.file == nil {
		k.file = file
	}
	first := k.file
	c.mu.Unlock()
	if first != file {
		_ = file.Close()
	}
	return first, nil
}

// ReadAt fills p from pos on. The range must lie inside the chunk.
func (k *Chunk) ReadAt(p []byte, pos int) error {
	if k.InMemory() {
		copy(p, k.mem[pos:pos+len(p)])
		return nil
	}
	file, err := k.open()
	if err != nil {
		return err
	}
	n, err := file.ReadAt(p, int64(pos))
	if n == len(p) {
		return nil
	}
	if err == nil {
		err = io.ErrUnexpectedEOF
	}
	return err
}

// Span returns the bytes from pos to end. A range of a file is in the page cache afterwards. The span has a pin of its own.
func (k *Chunk) Span(pos, end int) (engine.Span, error) {
	s := engine.Span{Len: end - pos, Owner: k}
	if k.InMemory() {
		s.Mem = k.mem[pos:end:end]
	} else if err := k.locate(&s, pos); err != nil {
		return engine.Span{}, err
	}
	k.cache.mu.Lock()
	defer k.cache.mu.Unlock()
	k.pins++
	return s, nil
}

// locate points a span to the chunk's file.
func (k *Chunk) locate(s *engine.Span, pos int) error {
	file, err := k.open()
	if err != nil {
		return err
	}
	if file.Fd() == disk.NoFD {
		s.Mem = make([]byte, s.Len)
		return k.ReadAt(s.Mem, pos)
	}
	s.FD, s.Pos = int(file.Fd()), int64(pos)
	return disk.ReadAhead(file, s.Pos, s.Pos+int64(s.Len), func() {})
}
