package segments

import (
	"maps"
	"sync"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
)

// A read brings its batches into the page cache in one of two ways, so that sendfile does not wait for the disk.
//
//   - A dense read takes huge pages, and the read-ahead (read_ahead.go) stays a file ahead of it. That costs as little as reading a segment, and other
//     partitions and groups then find their batches in the cache.
//   - A sparse read asks for its batches alone, all at once, and waits for each. A thread then asks for the batches of the
//     log's next read, so that the device works while the response is sent.
//
// A log's share is the bytes that its read wants, divided by the stretch of kept files that they span. A read is dense where the shares
// of the logs that have lately read a file, or will soon come to it, add up to denseShare. So the device never reads much more than
// 1/denseShare of what is wanted.

const (
	denseShare = 2.0 / 3
	// filesAhead is in how many of the next files the log of a read is expected. The partitions of a consumer drift apart. Without this, the
	// foremost would always read sparsely, and its small pages would leave no room for a huge one.
	filesAhead = 16
	// sharesKept is how long a file that no read uses remembers its shares.
	sharesKept = 10 * time.Second
	// residentKept is how long a huge page is taken to stay in the cache without another look.
	residentKept = time.Second
	// stretchMin keeps a few neighbouring batches from passing for a dense read.
	stretchMin = 256 << 10
	// nextReadsMax bounds the sparse reads that wait for their prefetch. Further ones get none.
	nextReadsMax = 16
)

// keptReads is what a shard knows of recent reads of its kept files. It is safe for concurrent use.
type keptReads struct {
	next chan nextRead // where sparse reads will go on

	mu     sync.Mutex
	files  map[uint64]*fileReads
	tidied time.Time
}

// nextRead is the read that is expected after a sparse one: the same request, from pos of the segment on.
type nextRead struct {
	g   *Segment
	pos int64
	q   Request
}

// fileReads is the recent reads of one file.
type fileReads struct {
	used     time.Time
	shares   map[uint64]float64 // by log id
	sum      float64
	resident map[int64]time.Time // when a huge page was last seen in the cache, by its position
	expected map[int64]time.Time // when one was last given to the read-ahead
}

func newKeptReads() keptReads {
	return keptReads{next: make(chan nextRead, nextReadsMax), files: make(map[uint64]*fileReads)}
}

// of returns the reads of a file. mu must be held.
func (c *keptReads) of(number uint64, now time.Time) *fileReads {
	if now.Sub(c.tidied).Abs() > residentKept {
		c.tidied = now
		maps.DeleteFunc(c.files, func(_ uint64, f *fileReads) bool { return now.Sub(f.used).Abs() > sharesKept })
	}
	f := c.files[number]
	if f == nil {
		f = &fileReads{shares: make(map[uint64]float64), resident: make(map[int64]time.Time), expected: make(map[int64]time.Time)}
		c.files[number] = f
	}
	f.used = now
	return f
}

// dense notes the share of a log in some files, and reports whether its read is dense.
func (c *keptReads) dense(logID uint64, share float64, files []keptOpen, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := files[0].number
	note := func(number uint64) {
		f := c.of(number, now)
		f.sum += share - f.shares[logID]
		f.shares[logID] = share
	}
	for _, open := range files {
		note(open.number)
	}
	for number := first + 1; number <= first+filesAhead; number++ {
		note(number)
	}
	return c.files[first].sum >= denseShare
}

// expect queues the prefetch of a read. It never blocks.
func (c *keptReads) expect(n nextRead) {
	select {
	case c.next <- n:
	default:
	}
}

// isResident reports whether the huge page at pos of a file was in the cache a moment ago.
func (k *KeptFiles) isResident(number uint64, pos int64) bool {
	c, now := &k.reads, k.store.o.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return now.Sub(c.of(number, now).resident[pos]).Abs() < residentKept
}

// bringPage makes the huge page at pos of a file resident. An error is left to the read that needs the page.
func (k *KeptFiles) bringPage(f *openFile, pos int64, lane gate.Lane) bool {
	c, now := &k.reads, k.store.o.Now()
	size, err := f.Size()
	if err != nil {
		return false
	}
	to := min(pos+disk.HugePage, size)
	k.store.watched.look(f, pos, to)
	if pos >= to || disk.BringIn(f, pos, to, lane) != nil {
		return false
	}
	c.mu.Lock()
	c.of(f.key.number, now).resident[pos] = now
	c.mu.Unlock()
	return true
}

// loadKeptPage is pageQueue.load for kept files.
func loadKeptPage(key blockKey, held *time.Duration) {
	k := key.file.kept
	if k.isResident(key.file.number, key.pos) {
		return
	}
	if f, err := k.store.files.acquireKept(k, key.file.number, true); err == nil {
		defer f.Release()
		k.bringPage(f, key.pos, k.store.o.Gate.Lane(gate.Fetch).Counting(held))
	}
}

// expectPages gives the read-ahead the pages of a dense read, and those of a file's length behind its end, as far as the files are full.
func (k *KeptFiles) expectPages(pages []keptPage, end format.KeptPlace) {
	var keys []blockKey
	c, now, full := &k.reads, k.store.o.Now(), k.CachedBelow.Load()
	add := func(number uint64, pos int64) {
		f := c.of(number, now)
		if number < full && now.Sub(f.resident[pos]).Abs() >= residentKept && now.Sub(f.expected[pos]).Abs() >= residentKept {
			f.expected[pos] = now
			keys = append(keys, blockKey{fileKey{kept: k, number: number}, pos})
		}
	}
	c.mu.Lock()
	for _, p := range pages {
		add(p.f.key.number, p.pos)
	}
	for pos := end.Pos - end.Pos%disk.HugePage; pos < k.fileBytes; pos += disk.HugePage {
		add(end.File, pos)
	}
	for pos := int64(0); pos < end.Pos; pos += disk.HugePage {
		add(end.File+1, pos)
	}
	c.mu.Unlock()
	k.store.keptPages.expect(keys...)
}

// bringIn brings the kept batches of the read into the page cache. If it only asks the device for them, the read is sparse.
func (x *keptRead) bringIn() (sparse bool) {
	if len(x.files) == 0 || x.files[0].Fd() == disk.NoFD {
		return false
	}
	share, end := x.share()
	if !x.k.reads.dense(x.r.g.list.id, share, x.files, x.k.store.o.Now()) {
		x.askForBatches()
		return true
	}
	pages := x.pages()
	x.k.expectPages(pages, end)
	x.resident = x.bringPages(pages)
	return false
}

// cachedBatches yields the batches of the read that go through the page cache, with their files.
func (x *keptRead) cachedBatches(yield func(*keptOpen, *format.Item) bool) {
	for i := range x.pieces {
		item := &x.pieces[i].item
		if f := x.file(item.Kept.File); f != nil && f.cached && !yield(f, item) {
			return
		}
	}
}

// askForBatches asks the device for the batches of the read. It waits for them only if they must pass the gate.
func (x *keptRead) askForBatches() {
	open, loader := x.r.lane.Open(), disk.Loader{Lane: x.r.lane}
	for f, item := range x.cachedBatches {
		if from, to := item.Kept.Pos, item.Kept.Pos+int64(item.Size()); open {
			disk.Ask(f, from, to)
		} else {
			loader.Load(f, from, to)
		}
	}
	_ = loader.Wait() // the read of the batch reports the error
}

// keptPage is the huge page at pos of a kept file.
type keptPage struct {
	f   *openFile
	pos int64
}

// pages returns the huge pages in which the batches of the read lie.
func (x *keptRead) pages() (pages []keptPage) {
	for f, item := range x.cachedBatches {
		from, to := item.Kept.Pos, item.Kept.Pos+int64(item.Size())
		for pos := from - from%disk.HugePage; pos < to; pos += disk.HugePage {
			if page := (keptPage{f.openFile, pos}); len(pages) == 0 || page != pages[len(pages)-1] {
				pages = append(pages, page)
			}
		}
	}
	return pages
}

// bringPages makes pages resident. It reports whether all of them are.
func (x *keptRead) bringPages(pages []keptPage) bool {
	all := true
	for _, p := range pages {
		if x.k.isResident(p.f.key.number, p.pos) {
			continue
		}
		x.r.held += x.k.store.keptPages.claim(blockKey{p.f.key, p.pos})
		all = (x.k.isResident(p.f.key.number, p.pos) || x.k.bringPage(p.f, p.pos, x.r.lane)) && all
	}
	return all
}

// share returns the share of the read, and the place where its stretch ends.
func (x *keptRead) share() (share float64, end format.KeptPlace) {
	var begin format.KeptPlace
	bytes := 0
	for i := range x.pieces {
		if item := &x.pieces[i].item; item.IsStub() {
			if bytes == 0 {
				begin = item.Kept
			}
			bytes += item.Size()
			end = format.KeptPlace{File: item.Kept.File, Pos: item.Kept.Pos + int64(item.Size())}
		}
	}
	if x.behind.File != 0 {
		end = x.behind
	}
	stretch := int64(end.File-begin.File)*x.k.fileBytes + end.Pos - begin.Pos
	return min(1, float64(bytes)/float64(max(stretch, stretchMin))), end
}

// RunReadAhead stays one read ahead of sparse reads, until quit is closed. It also ends idle mappings.
func (k *KeptFiles) RunReadAhead(quit <-chan struct{}) {
	tick := time.NewTicker(mappingIdle) // wakes a thread; what it does then has its time from Options.Now
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			now := k.store.o.Now()
			k.store.o.Memory.unmap(func(m *mapping) bool { return now.Sub(m.used).Abs() > mappingIdle })
		case <-quit:
			return
		case n := <-k.reads.next:
			k.prefetch(&n)
		}
	}
}

// prefetch asks the device for the batches of a read that is expected. An error is left to that read.
func (k *KeptFiles) prefetch(n *nextRead) {
	r, err := n.g.Open()
	if err != nil {
		return
	}
	defer r.Close()
	r.readsFor(&n.q)
	x := keptRead{r: r, k: k}
	defer x.close()
	if x.collect(n.pos, &n.q) == nil {
		x.askForBatches()
	}
}
