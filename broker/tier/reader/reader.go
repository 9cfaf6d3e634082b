package reader

import (
	"container/list"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"millrace/broker/tier/cache"
	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
	"millrace/internal/promtext"
)

// ErrPending means that the call needs a download. Its wake function is called once, on any goroutine, when the call is
// worth repeating.
var ErrPending = errors.New("tier: waiting for the store")

// ageInterval is the time between two calls of Cache.Age.
const ageInterval = 5 * time.Second

// Options configure a Reader.
type Options struct {
	Store store.Store
	Cache *cache.Cache // the Reader prepares and ages it
	// Schedule runs job after a delay, where it may block. It must not run job before it returns.
	Schedule func(after time.Duration, job func())
	// Throttle books the download of a chunk. Its result returns 0 when that may start, or else when to ask again. It may be nil.
	Throttle func(bytes int64) (wait func() time.Duration)
	// OnDamage reports a missing or damaged object. It may be nil.
	OnDamage func(key object.Key, err error)
	// OnFailure reports a download that has failed for another reason. chunk is negative unless it was of a chunk. It may be nil.
	OnFailure func(key object.Key, chunk int)
	Seed      uint64 // for the jitter of retries
}

// View is the part of a partition that is in the store: the offsets from Start to End.
type View struct {
	Partition  object.Partition
	Start, End int64
	Newest     object.Name
	// Log has the partition's leader epochs. If it is nil, the objects that a damaged manifest lists cannot be read.
	Log interface{ EpochAt(offset int64) int32 }

	lookUp bool // the call is a search, or for a seed
}

func (v View) key(n object.Name) object.Key { return object.Key{Partition: v.Partition, Name: n} }

// Reader reads the objects of all partitions of a broker.
type Reader struct {
	options Options
	ctx     context.Context
	cancel  context.CancelFunc

	mu sync.Mutex
	// The indexes in memory.
	indexes    map[object.Key]*list.Element
	recent     list.List // of *object.Index, least recently used first
	indexBytes int
	furthest   map[object.Partition]*object.Index // of each partition's indexes, the one with the greatest end
	// The downloads. One is in downloads while it is queued, runs, backs off, or is remembered as damaged.
	downloads         map[cache.Key]*download
	lookUps, reads    lane // searches and seeds go first, because consumers can keep their lane full
	ahead             lane // chunks that no read waits for
	running, filling  int  // downloads, and those of them that write to the cache
	failures          int  // consecutive ones
	random            *rand.Rand
	awaitsRoom, aging bool // a timer is set
	hits, misses      int64
}

// New returns a Reader, and schedules the preparation of the cache.
func New(o Options) *Reader {
	r := &Reader{
		options: o, random: rand.New(rand.NewPCG(o.Seed, 0)),
		indexes: map[object.Key]*list.Element{}, furthest: map[object.Partition]*object.Index{}, downloads: map[cache.Key]*download{},
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.after(0, func() {
		o.Cache.Prepare()
		r.age()
	})
	return r
}

// Close cancels the downloads. Jobs that run later do nothing, and waiting callers are not woken.
func (r *Reader) Close() { r.cancel() }

// after schedules a job that does nothing once the Reader is closed.
func (r *Reader) after(delay time.Duration, job func()) {
	r.options.Schedule(delay, func() {
		if r.ctx.Err() == nil {
			job()
		}
	})
}

// keepAging makes sure that the cache is aged. mu must be held.
func (r *Reader) keepAging() {
	if !r.aging {
		r.aging = true
		r.after(ageInterval, r.age)
	}
}

func (r *Reader) age() {
	r.mu.Lock()
	r.aging = false
	r.mu.Unlock()
	if r.options.Cache.Age() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.keepAging()
	}
}

// WriteMetrics writes the metrics of the cache in Prometheus's text format.
func (r *Reader) WriteMetrics(w io.Writer) {
	r.mu.Lock()
	hits, misses := r.hits, r.misses
	r.mu.Unlock()
	s := r.options.Cache.Stats()
	promtext.Metric(w, "tier_cache_hits_total", hits, "Reads that were served from downloaded chunks.")
	promtext.Metric(w, "tier_cache_misses_total", misses, "Downloads of chunks for which a reader had to wait.")
	promtext.Metric(w, "tier_cache_bytes", s.Bytes, "Size of the downloaded chunks, on disk or in memory.")
	promtext.Metric(w, "tier_cache_disk_errors_total", s.DiskErrors, "Errors on the files that cache downloaded chunks. After an error the cache uses memory instead for a minute.")
}
