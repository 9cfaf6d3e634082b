package segments

import (
	"container/list"
	"fmt"
	"os"
	"sync"

	"millrace/engine/disk"
)

// fileCache keeps the descriptors of segments and kept files. The most recently used ones stay open, and none is closed while it
// is in use. Safe for concurrent use.
type fileCache struct {
	fs     disk.FS
	direct func(path string, flag int) (disk.File, error)
	limit  int

	mu        sync.Mutex // guards all below; not held during opens
	files     map[fileKey]*openFile
	lru       *list.List // of *openFile, most recently used first
	forgotten uint64     // counts the files that were forgotten
}

type fileKey struct {
	g      *Segment // nil for a kept file
	direct bool     // of a segment
	keptKey
}

// openFile is one use-counted descriptor.
type openFile struct {
	disk.File
	cache *fileCache
	key   fileKey
	refs  int // guarded by cache.mu
	at    *list.Element
	dead  bool // no longer in the cache: closed with the last use
}

// newFileCache returns a cache that opens files for writing with direct.
func newFileCache(fsys disk.FS, direct func(string, int) (disk.File, error), limit int) *fileCache {
	return &fileCache{fs: fsys, direct: direct, limit: limit, files: make(map[fileKey]*openFile), lru: list.New()}
}

// acquire opens the segment's file for reading through the page cache, or for direct
// writes. The caller calls Release once.
func (c *fileCache) acquire(g *Segment, write, create bool) (*openFile, error) {
	return c.get(fileKey{g: g, direct: write}, func() (disk.File, error) { return c.open(g.Path(), write, create) })
}

// acquireKept opens a kept file for direct reads. The caller calls Release once.
func (c *fileCache) acquireKept(file keptKey) (*openFile, error) {
	return c.get(fileKey{keptKey: file}, func() (disk.File, error) { return c.direct(file.kept.Path(file.number), os.O_RDONLY) })
}

// get returns the descriptor of key, and calls open if the cache has none.
func (c *fileCache) get(key fileKey, open func() (disk.File, error)) (*openFile, error) {
	c.mu.Lock()
	if f := c.files[key]; f != nil {
		f.refs++
		c.lru.MoveToFront(f.at)
		c.mu.Unlock()
		return f, nil
	}
	forgotten := c.forgotten
	c.mu.Unlock()

	file, err := open()
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	if f := c.files[key]; f != nil { // another caller was faster
		f.refs++
		c.lru.MoveToFront(f.at)
		c.mu.Unlock()
		_ = file.Close()
		return f, nil
	}
	f := &openFile{File: file, cache: c, key: key, refs: 1}
	if f.dead = key.kept != nil && c.forgotten != forgotten; f.dead { // its file may be deleted, and the cache would hold the space
		c.mu.Unlock()
		return f, nil
	}
	f.at = c.lru.PushFront(f)
	c.files[key] = f
	victims := c.evict()
	c.mu.Unlock()
	for _, v := range victims {
		_ = v.File.Close()
	}
	return f, nil
}

func (c *fileCache) open(path string, write, create bool) (disk.File, error) {
	if !write {
		return c.fs.OpenFile(path, os.O_RDONLY, 0)
	}
	flag := os.O_RDWR
	if create {
		flag |= os.O_CREATE
	}
	return c.direct(path, flag)
}

// evict takes unused files beyond the limit out of the cache. mu must be held.
func (c *fileCache) evict() []*openFile {
	var victims []*openFile
	for e := c.lru.Back(); e != nil && len(c.files) > c.limit; {
		f := e.Value.(*openFile)
		e = e.Prev()
		if f.refs == 0 {
			c.remove(f)
			victims = append(victims, f)
		}
	}
	return victims
}

func (c *fileCache) remove(f *openFile) {
	delete(c.files, f.key)
	c.lru.Remove(f.at)
	f.dead = true
}

// exhausted reports whether more descriptors are in use than the cache may have.
func (c *fileCache) exhausted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.files) > c.limit
}

// retain begins another use of a descriptor that the caller is using.
func (f *openFile) retain() *openFile {
	f.cache.mu.Lock()
	defer f.cache.mu.Unlock()
	f.refs++
	return f
}

// Release ends one use. It implements Releaser.
func (f *openFile) Release() {
	c := f.cache
	c.mu.Lock()
	f.refs--
	if f.refs < 0 {
		panic(fmt.Sprintf("BUG: %s released twice", f.Name()))
	}
	if f.refs == 0 && !f.dead && len(c.files) > c.limit {
		c.remove(f) // now: the next opening may find no free descriptor
	}
	last := f.dead && f.refs == 0
	c.mu.Unlock()
	if last {
		_ = f.File.Close()
	}
}

// forgetKey removes the descriptors of a file that is deleted, or about to be.
func (c *fileCache) forgetKey(key fileKey) {
	c.mu.Lock()
	c.forgotten++
	var unused []*openFile
	for _, key.direct = range []bool{false, true} {
		if f := c.files[key]; f != nil {
			c.remove(f)
			if f.refs == 0 {
				unused = append(unused, f)
			}
		}
	}
	c.mu.Unlock()
	for _, f := range unused {
		_ = f.File.Close()
	}
}

// close empties the cache and closes the descriptors that are not in use.
func (c *fileCache) close() {
	c.mu.Lock()
	var unused []*openFile
	for _, f := range c.files {
		c.remove(f)
		if f.refs == 0 {
			unused = append(unused, f)
		}
	}
	c.mu.Unlock()
	for _, f := range unused {
		_ = f.File.Close()
	}
}
