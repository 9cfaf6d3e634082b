package cache

import (
	"cmp"
	"container/list"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"millrace/broker/tier/object"
	"millrace/engine/disk"
)

const (
	// minCharge is the least room that a chunk takes. It limits the number of files.
	minCharge = 64 << 10
	// restAges is the number of calls of Age for which the disk is not used after an error.
	restAges = 12
)

// Key identifies a chunk.
type Key struct {
	Object object.Key
	Chunk  int
}

// Options configure a Cache.
type Options struct {
	FS          disk.FS // nil keeps all chunks in memory
	Dir         string  // belongs to the cache, which deletes the files in it
	Bytes       int64
	MemoryBytes int64 // the limit while the disk is not used; 0 means 64 MiB
}

// Stats describes the cache.
type Stats struct {
	Bytes      int64 // including reservations
	DiskErrors int64
}

// Cache holds chunks.
type Cache struct {
	fs          disk.FS
	dir         string
	memoryBytes int64

	mu       sync.Mutex
	bytes    int64
	stats    Stats
	chunks   map[Key]*Chunk
	lists    [states]list.List // of *Chunk, least recently used first
	trash    []string          // files of evicted chunks, which are deleted before the next one is written
	files    uint64            // the number of file names so far
	prepared bool              // dir exists, and has no files of an earlier process
	full     bool
	resting  int // calls of Age until the disk is used again
}

// New returns an empty cache. It uses only memory until Prepare has run.
func New(o Options) *Cache {
	return &Cache{fs: o.FS, dir: o.Dir, bytes: o.Bytes, memoryBytes: cmp.Or(o.MemoryBytes, 64<<20), chunks: map[Key]*Chunk{}}
}

// Prepare deletes the files of an earlier process. It must be called once, and waits for the disk.
func (c *Cache) Prepare() {
	if c.fs == nil {
		return
	}
	names, err := c.fs.ReadDir(c.dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	for _, name := range names {
		err = errors.Join(err, c.fs.Remove(filepath.Join(c.dir, name)))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.prepared = true
	if err != nil {
		c.diskFailed()
	}
}

func (c *Cache) usesDisk() bool { return c.prepared && !c.full && c.resting == 0 }

func (c *Cache) limit() int64 {
	if c.usesDisk() {
		return c.bytes
	}
	return min(c.bytes, c.memoryBytes)
}

// Stats returns the current figures.
func (c *Cache) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// SetBytes changes the limit. The next download evicts what is above it.
func (c *Cache) SetBytes(n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes = n
}

// SetDiskFull says whether the disk's space is needed for records. If so it deletes the files, and waits for the disk.
func (c *Cache) SetDiskFull(full bool) {
	c.mu.Lock()
	if full && !c.full {
		c.dropFiles()
	}
	c.full = full
	c.mu.Unlock()
	c.emptyTrash()
}

// Purge evicts the idle chunks of the objects for which deleted returns true, and deletes their files. It waits for the disk.
func (c *Cache) Purge(deleted func(object.Key) bool) {
	c.mu.Lock()
	for e := c.lists[idle].Front(); e != nil; {
		k := e.Value.(*Chunk)
		if e = e.Next(); deleted(k.key.Object) {
			c.evict(k)
		}
	}
	c.mu.Unlock()
	c.emptyTrash()
}

// diskFailed gives up the files for a while. mu must be held.
func (c *Cache) diskFailed() {
	c.stats.DiskErrors++
	c.resting = restAges
	c.dropFiles()
}

func (c *Cache) dropFiles() {
	for i := range c.lists {
		for e := c.lists[i].Front(); e != nil; {
			k := e.Value.(*Chunk)
			if e = e.Next(); k.path != "" {
				c.evict(k)
			}
		}
	}
}

// evict removes a chunk. Its room is free once it is not pinned. mu must be held.
func (c *Cache) evict(k *Chunk) {
	delete(c.chunks, k.key)
	c.lists[k.state].Remove(k.place)
	k.place = nil
	if k.pins == 0 {
		c.free(k)
	}
}

func (c *Cache) free(k *Chunk) {
	c.stats.Bytes -= k.charge
	if k.path != "" {
		c.trash = append(c.trash, k.path)
	}
}

func (c *Cache) emptyTrash() {
	c.mu.Lock()
	trash := c.trash
	c.trash = nil
	c.mu.Unlock()
	for _, path := range trash {
		_ = c.fs.Remove(path) // the next start deletes what remains
	}
}

// Age makes the chunks idle that were not used since the previous call. It reports whether a later call has work to do. It
// waits for the disk.
func (c *Cache) Age() (again bool) {
	c.emptyTrash()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resting = max(c.resting-1, 0)
	for _, s := range []state{active, awaited} {
		for e := c.lists[s].Front(); e != nil; {
			k := e.Value.(*Chunk)
			if e = e.Next(); k.stale {
				c.move(k, idle)
			}
			k.stale = true
		}
	}
	return c.resting+c.lists[active].Len()+c.lists[awaited].Len() > 0
}

// move makes a chunk the most recently used one of a state. mu must be held.
func (c *Cache) move(k *Chunk, to state) {
	k.stale = false
	if k.place != nil && k.state == to {
		c.lists[to].MoveToBack(k.place)
		return
	}
	if k.place != nil {
		c.lists[k.state].Remove(k.place)
	}
	k.state, k.place = to, c.lists[to].PushBack(k)
}

// Room is the reservation for one download. Exactly one of Fill and Cancel must be called.
type Room struct{ chunk *Chunk }

// Reserve returns room for a chunk that is not in the cache, or nil if there is none now. ahead means that no reader waits
// for the chunk. A chunk that a reader waits for may exceed the limit if it is the only one.
func (c *Cache) Reserve(key Key, size int, ahead bool) *Room {
	c.mu.Lock()
	defer c.mu.Unlock()
	charge := max(int64(size), min(minCharge, c.bytes/64))
	evictable := []state{idle, active}
	if ahead {
		evictable = evictable[:1]
	}
	var victims []*Chunk
	left := c.stats.Bytes
	for _, s := range evictable {
		for e := c.lists[s].Front(); e != nil && left+charge > c.limit(); e = e.Next() {
			if k := e.Value.(*Chunk); k.pins == 0 {
				victims, left = append(victims, k), left-k.charge
			}
		}
	}
	if left+charge > c.limit() && (ahead || left > 0) {
		return nil
	}
	for _, k := range victims {
		c.evict(k)
	}
	c.stats.Bytes += charge
	k := &Chunk{cache: c, key: key, charge: charge}
	if c.usesDisk() {
		c.files++
		k.path = filepath.Join(c.dir, strconv.FormatUint(c.files, 10))
	}
	return &Room{k}
}

// Cancel gives the room back.
func (r *Room) Cancel() {
	c := r.chunk.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stats.Bytes -= r.chunk.charge
}

// Fill puts a copy of data into the cache, as an active chunk. note is returned by Chunk.Note. Fill waits for the disk. If
// the disk fails, the chunk stays in memory.
func (r *Room) Fill(data []byte, note any) {
	k, c := r.chunk, r.chunk.cache
	k.note = note
	c.emptyTrash()
	var err error
	if k.path != "" {
		if err = c.write(k.path, data); err != nil {
			_ = c.fs.Remove(k.path)
			k.path = ""
		}
	}
	if k.path == "" {
		k.mem = append([]byte(nil), data...)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.diskFailed()
	}
	c.chunks[k.key] = k
	c.move(k, active)
}

func (c *Cache) write(path string, data []byte) error {
	if err := c.fs.MkdirAll(c.dir, disk.DirPerm); err != nil {
		return err
	}
	f, err := c.fs.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err != nil {
		return err
	}
	return errors.Join(disk.WriteGated(c.fs, f, data), f.Close())
}

// Await protects a chunk from eviction until it is read or has aged.
func (c *Cache) Await(key Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.chunks[key]; k != nil {
		c.move(k, awaited)
	}
}

// Has reports whether a chunk is in the cache.
func (c *Cache) Has(key Key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.chunks[key] != nil
}

// Pin returns a chunk, or nil if it is not in the cache. The caller must release it.
func (c *Cache) Pin(key Key) *Chunk {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.chunks[key]
	if k != nil {
		k.pins++
	}
	return k
}
