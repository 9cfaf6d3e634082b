package reader

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"millrace/broker/tier/cache"
	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
)

const (
	// These stand in place of a chunk's number for the object's index, its seed and its stand-in.
	wholeIndex = -1
	wholeSeed  = -2
	wholeStandIn = -3

	// downloadsMax is the number of downloads that run at once. Read-ahead begins only below aheadMax of them, which is also
	// the greatest number of chunks that it fetches for one reader.
	downloadsMax = 12
	aheadMax     = 8
	// While chunkQueueMax chunks wait, no index is downloaded. It could be evicted before its chunk arrives.
	chunkQueueMax = 64

	roomInterval   = 50 * time.Millisecond // between attempts to reserve room
	damageInterval = 10 * time.Second      // until a damaged object is read again
	seedInterval   = time.Minute           // until a stand-in, or a seed that nobody has taken, is dropped
	backoffSteps   = 6                     // limits the back-off to about three seconds, because clients wait
)

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// download fetches an index, a seed, a stand-in or a chunk. Reader.mu guards awaited, waiters, damage and done.
type download struct {
	key     cache.Key
	index   *object.Index // of the object, unless that is what it fetches
	room    *cache.Room
	ahead   int // how many chunks are read ahead when this one is read
	awaited bool
	waiters []func()
	damage  error
	seed    []byte
	standIn object.StandIn
	end int64 // of the object, for its stand-in
	done    bool // the seed or the stand-in is there
}

func (d *download) isChunk() bool { return d.key.Chunk >= 0 }

// need starts a download unless it exists, and returns ErrPending or the damage that it has found. mu must be held.
func (r *Reader) need(wanted download, wake func()) error {
	d := r.downloads[wanted.key]
	if d == nil {
		d = new(wanted)
		d.ahead, r.downloads[d.key] = 1, d
		if d.isChunk() {
			r.chunkQueue = append(r.chunkQueue, d)
		} else {
			r.indexQueue = append(r.indexQueue, d)
		}
		r.startQueued()
	}
	if d.damage != nil {
		return d.damage
	}
	if !d.awaited && d.isChunk() {
		r.misses++
	}
	d.awaited = true
	if wake != nil {
		d.waiters = append(d.waiters, wake)
	}
	return ErrPending
}

// startQueued starts as many downloads as the limit and the cache's room allow. mu must be held.
func (r *Reader) startQueued() {
	for r.running < downloadsMax {
		switch {
		case len(r.indexQueue) > 0 && len(r.chunkQueue) < chunkQueueMax:
			r.start(shift(&r.indexQueue))
		case len(r.chunkQueue) > 0 && r.reserve(r.chunkQueue[0], false):
			r.start(shift(&r.chunkQueue))
		default:
			r.awaitRoom()
			return
		}
	}
}

func shift(queue *[]*download) *download {
	d := (*queue)[0]
	(*queue)[0], *queue = nil, (*queue)[1:]
	return d
}

func (r *Reader) reserve(d *download, ahead bool) bool {
	d.room = r.options.Cache.Reserve(d.key, d.index.Chunks[d.key.Chunk].Size, ahead)
	return d.room != nil
}

// awaitRoom sets a timer while chunks wait for room, which the release of any span may free.
func (r *Reader) awaitRoom() {
	if len(r.chunkQueue) == 0 || r.awaitsRoom {
		return
	}
	r.awaitsRoom = true
	r.after(roomInterval, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.awaitsRoom = false
		r.startQueued()
	})
}

func (r *Reader) start(d *download) {
	r.running++
	var delay time.Duration
	if d.isChunk() && r.options.Throttle != nil {
		delay = r.options.Throttle(int64(d.index.Chunks[d.key.Chunk].Size))
	}
	r.after(delay, func() { r.run(d) })
}

// readAhead starts the downloads of up to n chunks from offset on, as far as the cache has free room. The distance doubles
// with each chunk that was read ahead and then used. mu must be held.
func (r *Reader) readAhead(v View, offset int64, n int) {
	for left := n; left > 0 && offset < v.End && r.mayReadAhead(); left-- {
		e, err := r.entry(v, offset, nil)
		if err != nil {
			return
		}
		ix, err := r.index(v.key(e.Name), nil)
		if err != nil || firstChunk(ix, offset) == len(ix.Chunks) {
			offset = e.End // so the indexes of small objects are downloaded in parallel
			continue
		}
		p := place{ix, firstChunk(ix, offset)}
		if offset = p.chunk().End; r.downloads[p.key()] != nil || r.options.Cache.Has(p.key()) {
			continue
		}
		d := &download{key: p.key(), index: ix, ahead: min(2*n, aheadMax)}
		if !r.reserve(d, true) {
			return
		}
		r.downloads[d.key] = d
		r.start(d)
	}
}

func (r *Reader) mayReadAhead() bool {
	return r.running < aheadMax && len(r.chunkQueue) == 0 && r.failures == 0
}

// run makes one attempt at a download.
func (r *Reader) run(d *download) {
	var ix *object.Index
	var err error
	switch d.key.Chunk {
	case wholeIndex:
		ix, err = object.ReadIndex(r.ctx, r.options.Store, d.key.Object)
	case wholeSeed:
		d.seed, err = d.index.ReadSeed(r.ctx, r.options.Store)
	case wholeStandIn:
		d.standIn, err = object.ReadStandIn(r.ctx, r.options.Store, d.key.Object, d.end)
	default:
		if err = r.fetchChunk(d); err != nil {
			d.room.Cancel()
		}
	}
	if errors.Is(err, object.ErrDamaged) && r.options.OnDamage != nil {
		r.options.OnDamage(d.key.Object, err)
	}
	r.mu.Lock()
	waiters := r.finish(d, ix, err)
	r.running--
	r.startQueued()
	r.mu.Unlock()
	wakeAll(waiters)
}

func (r *Reader) fetchChunk(d *download) error {
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	data, err := d.index.ReadChunk(r.ctx, r.options.Store, d.key.Chunk, *buf)
	if err != nil {
		return err
	}
	if len(data) <= object.ChunkBytes {
		*buf = data
	}
	marks, err := markBatches(data, d.index.Chunks[d.key.Chunk].End)
	if err != nil {
		return fmt.Errorf("%w %s: chunk %d: %w", object.ErrDamaged, d.key.Object, d.key.Chunk, err)
	}
	d.room.Fill(data, &note{marks: marks, ahead: d.ahead})
	return nil
}

// finish records the result of an attempt, and returns the waiters to wake now. mu must be held.
func (r *Reader) finish(d *download, ix *object.Index, err error) []func() {
	r.keepAging()
	switch {
	case err == nil && (d.key.Chunk == wholeSeed || d.key.Chunk == wholeStandIn):
		d.done = true
		r.after(seedInterval, func() { r.retire(d) })
	case err == nil:
		r.failures = 0
		delete(r.downloads, d.key)
		if ix != nil {
			r.keepIndex(ix)
		} else if d.awaited {
			r.options.Cache.Await(d.key)
		}
	case errors.Is(err, object.ErrDamaged):
		d.damage = err
		delete(r.furthest, d.key.Object.Partition) // the newest manifest may not list the object
		r.after(damageInterval, func() { r.retire(d) })
	default:
		r.failures++
		r.after(store.Backoff(min(r.failures, backoffSteps), r.random.Uint64()), func() { r.retire(d) })
		return nil
	}
	waiters := d.waiters
	d.waiters = nil
	return waiters
}

// retire forgets a download, so that the next call that needs it starts another attempt.
func (r *Reader) retire(d *download) {
	r.mu.Lock()
	if r.downloads[d.key] == d {
		delete(r.downloads, d.key)
	}
	waiters := d.waiters
	r.mu.Unlock()
	wakeAll(waiters)
}

func wakeAll(waiters []func()) {
	for _, wake := range waiters {
		wake()
	}
}
