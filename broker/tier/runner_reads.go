package tier

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"time"

	"millrace/broker/replica"
	"millrace/broker/tier/cache"
	"millrace/broker/tier/object"
	"millrace/broker/tier/reader"
	"millrace/broker/tier/remote"
	"millrace/broker/tier/store"
	"millrace/engine/disk"
)

// CacheDir is the folder of the data directory that holds downloaded chunks.
const CacheDir = "tier-cache"

// reads are the parts with which a broker reads from the store.
type reads struct {
	r       *Runner
	cache   *cache.Cache
	reader  *reader.Reader
	remote  replica.Store
	pace    store.Pace
	started bool // used by the Manager's goroutine only
}

func newReads(r *Runner) *reads {
	o := &r.o
	s := &reads{r: r, cache: cache.New(cache.Options{FS: disk.OS(), Dir: filepath.Join(o.DataDir, CacheDir), Bytes: o.Config.Tier().CacheBytes})}
	s.reader = reader.New(reader.Options{
		Store: o.Store, Cache: s.cache, OnDamage: r.found, OnFailure: r.readFailed, Seed: rand.Uint64(),
		Schedule: func(d time.Duration, job func()) { time.AfterFunc(d, job) }, // downloads wait for a real store
		Throttle: func(bytes int64) func() time.Duration {
			turn := s.pace.Book(env{r}.Elapsed(), bytes, o.Config.Tier().FetchBytesPerSecond)
			return func() time.Duration { return s.pace.Wait(env{r}.Elapsed(), turn, o.Config.Tier().FetchBytesPerSecond) }
		},
	})
	s.remote = remote.New(s.reader)
	return s
}

// purgeTicks is the number of seconds between two searches of the cache for deleted records.
const purgeTicks = 10

// hasDeleted reports whether an object may have records that are deleted, or whose replica has left this broker.
func (s *reads) hasDeleted(k object.Key) bool {
	img := s.r.image.Load()
	pointer, run := img.TierPointer(k.Topic, k.Index)
	p := img.TopicByID(k.Topic).Partition(k.Index)
	return run != k.Run || k.Begin < pointer.Start || p == nil || !slices.Contains(p.Replicas, s.r.o.NodeID)
}

// start begins to give the cache its size, to take deleted records out of it, and to empty it while the disk fills up.
func (s *reads) start() {
	if s.started {
		return
	}
	s.started = true
	s.r.tasks.Go(func() {
		tick := time.NewTicker(time.Second) // the disk fills in real time
		defer tick.Stop()
		for ticks := 1; ; ticks++ {
			if ticks%purgeTicks == 0 {
				s.cache.Purge(s.hasDeleted)
			}
			s.cache.SetBytes(s.r.o.Config.Tier().CacheBytes)
			s.cache.SetDiskFull(s.r.o.Home.Filling())
			select {
			case <-s.r.ctx.Done():
				return
			case <-tick.C:
			}
		}
	})
}
