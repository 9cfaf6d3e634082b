package engine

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
// only postpones it. A small segment with stubs gets none, because an era's end seals many of them at once. writeMu must be held.
func (e *Engine) writeIndexFile(g *segment) error {
	x := g.index
	if !g.indexDirty || !g.hasFile || x == nil {
		return nil
	}
	if g.era != nil && g.size <= format.StubsUnindexedMax {
		g.indexDirty = false
		e.indexes.add(g, x)
		return nil
	}
	err := e.writeWhole(g.indexPath(), format.EncodeIndexFile(x, g.base, g.generation))
	if noSpace(err) {
		// An existing file may be from before a crash and have batches that were cut off since.
		g.dirDirty = true
		if err = e.fs.Remove(g.indexPath()); isMissing(err) {
			return nil
		}
		return err
	}
	if err != nil {
		return err
	}
	g.indexDirty = false
	g.dirDirty = true
	e.indexes.add(g, x)
	return nil
}

// writeWhole replaces a file without flushing its name. After a crash there may be the old file, or none, but never half a file.
func (e *Engine) writeWhole(path string, data []byte) error {
	temp := path + disk.TempSuffix
	f, err := e.fs.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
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
		_ = e.fs.Remove(temp)
		return err
	}
	return e.fs.Rename(temp, path)
}

// indexOf returns the segment's index, reading or rebuilding it for a sealed segment. It may block.
func (e *Engine) indexOf(g *segment) (*format.SegmentIndex, error) {
	st := &g.log.stable
	st.mu.Lock()
	x := g.index
	st.mu.Unlock()
	if x != nil {
		e.indexes.touch(g)
		return x, nil
	}
	g.loading.Lock()
	defer g.loading.Unlock()
	st.mu.Lock()
	x = g.index
	st.mu.Unlock()
	if x != nil {
		return x, nil
	}
	data, err := disk.ReadFile(e.fs, g.indexPath(), format.IndexBytesMax)
	if err == nil {
		x, err = format.DecodeIndexFile(data, g.base, g.generation)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			e.o.Warn("index %s is rebuilt: %v", g.indexPath(), err)
		}
		if x, err = e.rebuildIndex(g); err != nil {
			return nil, err
		}
	}
	st.mu.Lock()
	if g.next < lastIndexed(x) {
		x = x.Truncated(g.next) // the segment was truncated after it was sealed
	}
	g.index = x
	st.mu.Unlock()
	e.indexes.add(g, x)
	return x, nil
}

func lastIndexed(x *format.SegmentIndex) int64 {
	offset, _, ok := x.Offsets.Last()
	if !ok {
		return -1
	}
	return offset + 1
}

// rebuildIndex makes the index of a segment by reading all of it.
func (e *Engine) rebuildIndex(g *segment) (*format.SegmentIndex, error) {
	x := format.NewSegmentIndex(g.base)
	interval := indexInterval(g.log.config())
	last, maxTime, maxBase := int64(-1), int64(-1), int64(-1)
	r, err := g.log.openSegment(g)
	if err != nil {
		return nil, err
	}
	defer r.close()
	for pos := int64(0); pos < r.size; {
		h, err := r.item(pos)
		if _, damaged := errors.AsType[*CorruptionError](err); damaged && r.kept.First != 0 {
			break // it may never have had an index file, and the batches before the damage can be read
		}
		if err != nil {
			return nil, err
		}
		if h.MaxTimestamp > maxTime {
			maxTime, maxBase = h.MaxTimestamp, h.BaseOffset
		}
		if last < 0 || pos-last >= interval {
			x.Add(h.BaseOffset, pos, maxTime, maxBase)
			last = pos
		}
		pos += h.Bytes()
	}
	return x, nil
}

// indexCache bounds the memory of sealed segments' indexes by dropping the least recently used ones. stableState.mu may
// be taken while its mu is held, not the other way round.
type indexCache struct {
	limit int64

	mu    sync.Mutex
	bytes int64
	lru   *list.List // of *segment
	at    map[*segment]*list.Element
	size  map[*segment]int64
}

const indexCacheBytes = 64 << 20

func newIndexCache() *indexCache {
	return &indexCache{limit: indexCacheBytes, lru: list.New(), at: make(map[*segment]*list.Element), size: make(map[*segment]int64)}
}

// add makes the cache responsible for the index of a sealed segment.
func (c *indexCache) add(g *segment, x *format.SegmentIndex) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.at[g]; ok {
		return
	}
	c.at[g] = c.lru.PushFront(g)
	c.size[g] = x.SizeBytes()
	c.bytes += c.size[g]
	for c.bytes > c.limit && c.lru.Len() > 1 {
		c.drop(c.lru.Back().Value.(*segment))
	}
}

func (c *indexCache) drop(g *segment) {
	c.lru.Remove(c.at[g])
	delete(c.at, g)
	c.bytes -= c.size[g]
	delete(c.size, g)
	st := &g.log.stable
	st.mu.Lock()
	g.index = nil
	st.mu.Unlock()
}

// touch marks the index as used.
func (c *indexCache) touch(g *segment) {
	c.mu.Lock()
	if at := c.at[g]; at != nil {
		c.lru.MoveToFront(at)
	}
	c.mu.Unlock()
}

// forget drops the index of a deleted segment.
func (c *indexCache) forget(g *segment) {
	c.mu.Lock()
	if c.at[g] != nil {
		c.drop(g)
	}
	c.mu.Unlock()
}
