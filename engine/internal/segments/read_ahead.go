package segments

import (
	"slices"
	"sync"
	"time"

	"millrace/engine/disk"
	"millrace/engine/internal/gate"
)

// A thread that loads a huge page waits for it, and the device then idles for its latency. So reads announce the pages that they and
// their successors will need, and a few goroutines load those in that order:
//
//	expect --> queued --> loading --> loaded --> claimed by a read, or forgotten
//
// A read claims each page before it uses it. It waits for one that is loading, and loads a queued one itself.

const (
	// pagesInFlight is how many pages a pageQueue loads at a time. That fills a device whose rate times latency is 6 MiB. Beside frequent
	// commits the gate allows less.
	pagesInFlight = 4
	// pagesQueuedMax bounds a queue. Further pages are left to the reads.
	pagesQueuedMax = 4096
	// unclaimedMax bounds the pages that are loaded and wait for their reads. Without it a consumer of thousands of
	// partitions would make a small page cache evict them first.
	unclaimedMax = 32
	// unclaimedKept is how long such a page counts, because its consumer may be gone.
	unclaimedKept = time.Second
)

// expectedPage is a huge page that a read will need. pageQueue.mu guards it.
type expectedPage struct {
	key    blockKey
	loaded chan struct{} // nil while it is queued; closed when the attempt has ended
	held   time.Duration // by the gate
	at     time.Time     // when it was loaded
}

// pageQueue loads expected pages. It has goroutines only while there are any. It is safe for concurrent use.
type pageQueue struct {
	load func(key blockKey, held *time.Duration) // leaves errors to the read that needs the page
	now  func() time.Time

	mu        sync.Mutex
	pages     map[blockKey]*expectedPage
	queued    []*expectedPage // also has pages that were claimed since
	unclaimed []*expectedPage // oldest first
	loading   int
	closed    bool
	loaders   sync.WaitGroup
}

func newPageQueue(load func(blockKey, *time.Duration), now func() time.Time) *pageQueue {
	return &pageQueue{load: load, now: now, pages: make(map[blockKey]*expectedPage)}
}

// expect queues pages that are not known yet. It never blocks.
func (q *pageQueue) expect(keys ...blockKey) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, key := range keys {
		if q.pages[key] == nil && len(q.queued) < pagesQueuedMax {
			q.pages[key] = &expectedPage{key: key}
			q.queued = append(q.queued, q.pages[key])
		}
	}
	q.start()
}

// claim takes a page out of the queue, or waits until it is loaded. It returns for how long the gate has caused that wait.
func (q *pageQueue) claim(key blockKey) (held time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	p := q.pages[key]
	if p == nil {
		return 0
	}
	if p.loaded != nil && p.at.IsZero() {
		began := q.now()
		q.mu.Unlock()
		<-p.loaded
		q.mu.Lock()
		held = min(p.held, q.now().Sub(began).Abs())
	}
	q.forget(p)
	q.start()
	return held
}

// forget removes a page that is not loading. mu must be held.
func (q *pageQueue) forget(p *expectedPage) {
	if q.pages[p.key] == p {
		delete(q.pages, p.key)
	}
	if i := slices.Index(q.unclaimed, p); i >= 0 {
		q.unclaimed = slices.Delete(q.unclaimed, i, i+1)
	}
}

// start begins to load as many pages as the limits allow. mu must be held.
func (q *pageQueue) start() {
	for p := q.next(); p != nil; p = q.next() {
		q.loaders.Go(func() { q.run(p) })
	}
}

// next returns the oldest queued page, which now counts as loading, or nil if the limits allow none. mu must be held.
func (q *pageQueue) next() *expectedPage {
	for len(q.unclaimed) > 0 && q.now().Sub(q.unclaimed[0].at).Abs() > unclaimedKept {
		q.forget(q.unclaimed[0])
	}
	for len(q.queued) > 0 && !q.closed && q.loading < pagesInFlight && q.loading+len(q.unclaimed) < unclaimedMax {
		p := q.queued[0]
		if q.queued[0], q.queued = nil, q.queued[1:]; q.pages[p.key] == p {
			p.loaded = make(chan struct{})
			q.loading++
			return p
		}
	}
	return nil
}

// run loads a page, and then further ones while there are any.
func (q *pageQueue) run(p *expectedPage) {
	for p != nil {
		var held time.Duration
		q.load(p.key, &held)
		q.mu.Lock()
		p.held, p.at = held, q.now()
		close(p.loaded)
		q.loading, q.unclaimed = q.loading-1, append(q.unclaimed, p)
		p = q.next()
		q.mu.Unlock()
	}
}

// close waits for the pages that are loading. No others follow.
func (q *pageQueue) close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.loaders.Wait()
}

// recentSegments has the segments of the last reads that have expected pages. It is safe for concurrent use.
type recentSegments struct {
	mu   sync.Mutex
	last [pagesInFlight]*Segment
}

// note adds a read, and returns how many of the earlier ones were of the same segment.
func (r *recentSegments) note(g *Segment) (same int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, earlier := range r.last {
		if earlier == g {
			same++
		}
	}
	copy(r.last[1:], r.last[:])
	r.last[0] = g
	return same
}

// readAhead makes what a read will need resident before its headers are looked at. Otherwise the kernel would read
// small pieces for the headers first, in the way of the large ones. A read of stubs needs only a few blocks of its segment, so in a segment
// with stubs that waits until the read meets other batches (collect).
func (r *Reader) readAhead(q *Request) {
	if r.kept.First == 0 {
		_, pos := r.lookup(q.Offset)
		r.readAheadFrom(pos, q)
	}
}

// readAheadFrom makes as much of the file resident as a read can take from a position on.
func (r *Reader) readAheadFrom(pos int64, q *Request) {
	to := min(pos+int64(min(q.MaxBytes, residentMax))+windowBytes, r.disk)
	if r.file == nil || r.file.Fd() == disk.NoFD || q.MaxBytes < windowBytes || pos >= to {
		return
	}
	if q.Verified && !q.Crowded {
		r.expectPages(pos, to)
	}
	for at := pos - pos%disk.HugePage; at < to; at += disk.HugePage {
		r.held += r.g.list.store.segmentPages.claim(blockKey{r.file.key, at})
	}
	r.lookAround(pos, to)
	if q.Crowded && r.lane.Scarce() { // the rest of a huge page would delay all other consumers, and may be evicted before this one's next turn
		exact := disk.Loader{Lane: r.lane}
		exact.Load(r.file, pos, to)
		_ = exact.Wait() // reading will report the error
		return
	}
	_ = disk.BringIn(r.file, pos, to, r.lane) // reading will report the error
}

// expectPages announces the pages that follow the first one of a consumer's read of [from, to), up to the end of its next read. The
// fewer other segments are being read, the further it goes, so that one partition alone fills the device too.
func (r *Reader) expectPages(from, to int64) {
	s := r.g.list.store
	end := min(to+max(to-from, int64(s.recent.note(r.g))*disk.HugePage), r.disk)
	from = blockEnd(from + 1)
	if from >= end || !disk.Evicted(r.file, max(from, blockEnd(end)-disk.HugePage), end) {
		return
	}
	var keys []blockKey
	for ; from < end; from += disk.HugePage {
		keys = append(keys, blockKey{r.file.key, from})
	}
	s.segmentPages.expect(keys...)
}

// loadSegmentPage is pageQueue.load.
func (s *Store) loadSegmentPage(key blockKey, held *time.Duration) {
	r, err := key.file.g.Open()
	if err != nil {
		return
	}
	defer r.Close()
	to := min(key.pos+disk.HugePage, r.disk)
	if key.pos >= to || !disk.Evicted(r.file, key.pos, to) {
		return
	}
	r.lookAround(key.pos, to)
	_ = disk.BringIn(r.file, key.pos, to, s.o.Gate.Lane(gate.Fetch).Counting(held))
}
