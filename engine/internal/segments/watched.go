package segments

import (
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"millrace/engine/disk"
)

// A verified range is only as good as its pages: once the kernel has evicted one, the disk may return other bytes for it. The kernel
// tells whether a page is cached, but not since when. So whoever is about to load a part of a file first looks whether its verified pages
// are still there. If not, the segments that rely on them forget their ranges.

const (
	// kernelAhead is how far behind a read of a segment the kernel may read ahead: twice the read_ahead_kb of nearly all devices.
	kernelAhead = 16 << 20
	// watchedMax bounds the watched blocks of a Store. What lies in further ones is verified by every read.
	watchedMax = 1 << 16
)

var pageBytes = int64(os.Getpagesize())

// fileRange is the bytes [from, to) of a file.
type fileRange struct {
	file     fileKey
	from, to int64
}

// blockKey names a block: the huge page of a file that begins at pos.
type blockKey struct {
	file fileKey
	pos  int64
}

// blockEnd rounds a position up to the end of a block.
func blockEnd(pos int64) int64 { return (pos + disk.HugePage - 1) / disk.HugePage * disk.HugePage }

// watchedBlock has the verified pages of a block.
type watchedBlock struct {
	pages    pageSet
	segments []*Segment // whose verified ranges rely on them
	at       time.Time  // of the last verification
}

// pageSet has a bit for each page of a block.
type pageSet [disk.HugePage / disk.Alignment / 64]uint64

func (s *pageSet) has(page int64) bool { return s[page/64]&(1<<(page%64)) != 0 }

// add adds the pages of the block at pos that [from, to) of the file touches.
func (s *pageSet) add(pos, from, to int64) {
	for page := max(from-pos, 0) / pageBytes; page*pageBytes < min(to-pos, disk.HugePage); page++ {
		s[page/64] |= 1 << (page % 64)
	}
}

// span returns the first page, and the one behind the last. The set must not be empty.
func (s *pageSet) span() (first, end int64) {
	for !s.has(first) {
		first++
	}
	for end = int64(len(s)) * 64; !s.has(end - 1); {
		end--
	}
	return first, end
}

// watchedPages has the verified pages of all segments of a Store. It is safe for concurrent use.
type watchedPages struct {
	mu     sync.Mutex // List.mu is taken inside
	blocks map[blockKey]*watchedBlock
	tidied time.Time
}

// watch notes that a segment has verified some ranges. It reports whether there was room for all.
func (w *watchedPages) watch(g *Segment, ranges []fileRange, now time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.tidied).Abs() > verifiedJoined {
		w.tidied = now
		maps.DeleteFunc(w.blocks, func(_ blockKey, b *watchedBlock) bool { return now.Sub(b.at).Abs() > verifiedKept })
	}
	for _, r := range ranges {
		for pos := r.from - r.from%disk.HugePage; pos < r.to; pos += disk.HugePage {
			b := w.blocks[blockKey{r.file, pos}]
			if b == nil && len(w.blocks) >= watchedMax {
				return false
			}
			if b == nil {
				b = new(watchedBlock)
				w.blocks[blockKey{r.file, pos}] = b
			}
			b.pages.add(pos, r.from, r.to)
			if b.at = now; !slices.Contains(b.segments, g) {
				b.segments = append(b.segments, g)
			}
		}
	}
	return true
}

// look must be called before the blocks of [from, to) of a file may be loaded. No List.mu may be held.
func (w *watchedPages) look(f *openFile, from, to int64) {
	for pos := from - from%disk.HugePage; pos < to; pos += disk.HugePage {
		key := blockKey{f.key, pos}
		if pages := w.pagesOf(key); pages != (pageSet{}) && !allCached(f, pos, &pages) {
			w.lose(key)
		}
	}
}

func (w *watchedPages) pagesOf(key blockKey) pageSet {
	w.mu.Lock()
	defer w.mu.Unlock()
	if b := w.blocks[key]; b != nil {
		return b.pages
	}
	return pageSet{}
}

// lose ends the trust in a block.
func (w *watchedPages) lose(key blockKey) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if b := w.blocks[key]; b != nil {
		for _, g := range b.segments {
			g.forgetVerified()
		}
		delete(w.blocks, key)
	}
}

// allCached reports whether some pages of the block at pos are in the page cache.
func allCached(f disk.File, pos int64, pages *pageSet) bool {
	first, end := pages.span()
	from, to := pos+first*pageBytes, pos+end*pageBytes
	if !disk.Evicted(f, from, to) {
		return true
	}
	cached, err := disk.CachedPages(f, from, to) // the missing ones may lie between verified ranges
	for i, state := range cached {
		if state&1 == 0 && pages.has(first+int64(i)) {
			return false
		}
	}
	return err == nil
}

// lookAround looks at the pages that a read of [from, to) of the segment's file may load, unless the Reader has done so.
func (r *Reader) lookAround(from, to int64) {
	if r.file == nil || r.looked.from <= from && to <= r.looked.to {
		return
	}
	r.looked.from, r.looked.to = from-from%disk.HugePage, blockEnd(to)
	r.g.list.store.watched.look(r.file, from, min(r.looked.to+kernelAhead, r.disk))
}

// looking lets a scanner read the file of a Reader.
type looking Reader

// ReadAt implements io.ReaderAt.
func (l *looking) ReadAt(p []byte, pos int64) (int, error) {
	(*Reader)(l).lookAround(pos, pos+int64(len(p)))
	if l.file != nil && !l.lane.Open() {
		loader := disk.Loader{Lane: l.lane}
		loader.Load(l.file, pos, pos+int64(len(p)))
		_ = loader.Wait() // the read reports the error
	}
	return l.file.ReadAt(p, pos)
}
