package segments

import (
	"container/list"
	"errors"
	"io/fs"
	"os"
	"sync"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// writeIndexFile writes the index of a sealed segment to its file. It can be rebuilt from the segment, so a full disk
// only postpones it. A small segment with stubs gets none, because the end of a run of kept files seals many of them at once. The write lock must be held.
func (g *Segment) writeIndexFile() error {
	if !g.indexDirty || !g.hasFile {
		return nil
	}
	s, x := g.list.store, g.loadedIndex()
	if x == nil {
		return nil
	}
	if g.pins != nil && g.size <= format.StubsUnindexedMax {
		g.indexDirty = false
		s.indexes.add(g, x)
		return nil
	}
	err := g.list.inFolder(func() error { return s.writeWhole(g.indexPath(), format.EncodeIndexFile(x, g.base, g.generation)) })
	if disk.NoSpace(err) {
		// An existing file may be from before a crash and have batches that were cut off since.
		g.dirDirty = true
		if err = s.o.FS.Remove(g.indexPath()); isMissing(err) {
			return nil
		}
		return err
	}
	if err != nil {
		return err
	}
	g.indexDirty = false
	g.dirDirty = true
	s.indexes.add(g, x)
	return nil
}

// writeWhole replaces a file without flushing its name. After a crash there may be the old file, or none, but never half a file.
func (s *Store) writeWhole(path string, data []byte) error {
	temp := path + disk.TempSuffix
	f, err := s.o.FS.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if err == nil {
		err = f.Fdatasync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		_ = s.o.FS.Remove(temp)
		return err
	}
	return s.o.FS.Rename(temp, path)
}

// loadedIndex returns the index if it is in memory. Readers load and drop it without the write lock.
func (g *Segment) loadedIndex() *format.SegmentIndex {
	g.list.mu.Lock()
	defer g.list.mu.Unlock()
	return g.index
}

func (g *Segment) readIndexFile() (*format.SegmentIndex, error) {
	data, err := disk.ReadFile(g.list.store.o.FS, g.indexPath(), format.IndexBytesMax)
	if err != nil {
		return nil, err
	}
	return format.DecodeIndexFile(data, g.base, g.generation)
}

// mendIndexFile replaces a damaged index file by the index in memory. It takes the write lock.
func (g *Segment) mendIndexFile() {
	if _, err := g.readIndexFile(); err == nil || isMissing(err) {
		return
	}
	g.list.Lock()
	defer g.list.Unlock()
	if g.gone || !g.sealed {
		return
	}
	g.indexDirty = true
	if err := g.writeIndexFile(); err != nil {
		g.list.store.o.Warn("the damaged index %s cannot be replaced: %v", g.indexPath(), err)
	}
}

// loadIndex returns the segment's index, reading or rebuilding it for a sealed segment. It may block.
func (g *Segment) loadIndex() (*format.SegmentIndex, error) {
	l, s := g.list, g.list.store
	x := g.loadedIndex()
	if x != nil {
		s.indexes.touch(g)
		return x, nil
	}
	g.loading.Lock()
	defer g.loading.Unlock()
	if x = g.loadedIndex(); x != nil {
		return x, nil
	}
	x, err := g.readIndexFile()
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.o.Warn("index %s is rebuilt: %v", g.indexPath(), err)
		}
		if x, err = g.rebuildIndex(); err != nil {
			return nil, err
		}
	}
	l.mu.Lock()
	if g.next < lastIndexed(x) {
		x = x.Truncated(g.next) // the segment was truncated after it was sealed
	}
	g.index = x
	l.mu.Unlock()
	s.indexes.add(g, x)
	return x, nil
}

// Cleaned returns the offset up to which the log was compacted when the segment was written. It is 0 for a segment that compaction
// did not write, or whose index file cannot be read. It blocks.
func (g *Segment) Cleaned() int64 {
	x, err := g.readIndexFile()
	if err != nil {
		return 0
	}
	return x.Cleaned
}

func lastIndexed(x *format.SegmentIndex) int64 {
	offset, _, ok := x.Offsets.Last()
	if !ok {
		return -1
	}
	return offset + 1
}

// rebuildIndex makes the index of a segment by reading all of it. It leaves out damaged batches.
func (g *Segment) rebuildIndex() (*format.SegmentIndex, error) {
	var made *Segment
	begin := func() { made = g.list.newSegment(g.base, 0, 0); made.kept = g.Info().Kept }
	err := g.eachStretch(nil, g.base, begin, func(s *stretch) bool {
		if s.damage == nil {
			made.addToIndex(&s.Header, s.pos, g.list.indexInterval.Load())
		}
		return true
	})
	return made.index, err
}

// indexCache bounds the memory of sealed segments' indexes by dropping the least recently used ones. List.mu may
// be taken while its mu is held, not the other way round.
type indexCache struct {
	limit int64

	mu    sync.Mutex
	bytes int64
	lru   *list.List // of *Segment
	at    map[*Segment]*list.Element
	size  map[*Segment]int64
}

const indexCacheBytes = 64 << 20

func newIndexCache() *indexCache {
	return &indexCache{limit: indexCacheBytes, lru: list.New(), at: make(map[*Segment]*list.Element), size: make(map[*Segment]int64)}
}

// add makes the cache responsible for the index of a sealed segment.
func (c *indexCache) add(g *Segment, x *format.SegmentIndex) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.at[g]; ok {
		return
	}
	c.at[g] = c.lru.PushFront(g)
	c.size[g] = x.SizeBytes()
	c.bytes += c.size[g]
	for c.bytes > c.limit && c.lru.Len() > 1 {
		c.drop(c.lru.Back().Value.(*Segment))
	}
}

func (c *indexCache) drop(g *Segment) {
	c.lru.Remove(c.at[g])
	delete(c.at, g)
	c.bytes -= c.size[g]
	delete(c.size, g)
	l := g.list
	l.mu.Lock()
	g.index = nil
	l.mu.Unlock()
}

// touch marks the index as used.
func (c *indexCache) touch(g *Segment) {
	c.mu.Lock()
	if at := c.at[g]; at != nil {
		c.lru.MoveToFront(at)
	}
	c.mu.Unlock()
}

// forget drops the index of a deleted segment.
func (c *indexCache) forget(g *Segment) {
	c.mu.Lock()
	if c.at[g] != nil {
		c.drop(g)
	}
	c.mu.Unlock()
}
