package engine

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/teardown"
)

// cacheRig is a log whose shard has a ring of 4 MiB and a cache.
type cacheRig struct {
	t     *testing.T
	e     *Engine
	l     *Log
	spare atomic.Int64
	busy  atomic.Bool
}

func newCacheRig(t *testing.T, limit int64) *cacheRig {
	r := &cacheRig{t: t}
	r.spare.Store(1 << 30)
	o := testOptions(t)
	o.Cache = CacheOptions{Bytes: limit, Spare: r.spare.Load, Idle: func() bool { return !r.busy.Load() }}
	r.e = mustOpen(t, o)
	teardown.Add(t, func() { mustClose(t, r.e) })
	r.l = mustCreate(t, r.e, "t", 1)[0]
	return r
}

// write appends batches of 100 KiB, and lets the cache prepare its slabs after each.
func (r *cacheRig) write(batches int) {
	s := r.l.s
	for range batches {
		raw, h := testBatch(1, string(make([]byte, 100<<10)), r.l.AppendedEnd())
		for {
			_, err := r.l.Append(AppendRequest{Batch: raw, Header: h})
			if !errors.Is(err, ErrBusy) {
				must.OK(r.t, err)
				break
			}
			must.OK(r.t, r.l.WaitRoom())
		}
		eventually.True(r.t, "the flush", func() bool { return r.l.DurableEnd() == r.l.AppendedEnd() })
		for s.growCache() {
		}
	}
}

// inMemory returns the number of newest batches that can be read without a file.
func (r *cacheRig) inMemory() (n int64) {
	for offset := r.l.AppendedEnd() - 1; offset >= 0; offset-- {
		spans, read, err := r.l.Read(ReadRequest{Offset: offset, UpTo: offset + 1, MinOne: true, Verified: true}, nil)
		if ReleaseSpans(spans); errors.Is(err, ErrWouldBlock) {
			break
		}
		must.OK(r.t, err)
		CountSent(r.l, read)
		n++
	}
	return n
}

func (r *cacheRig) stats() ShardStats { return r.e.Stats().Shards[0] }

func TestCacheHoldsTheNewestRecordsWithinItsLimit(t *testing.T) {
	t.Parallel()
	const limit = 16 << 20
	r := newCacheRig(t, limit)
	if r.write(10); r.stats().CacheBytes != 0 {
		t.Errorf("the cache has %d bytes before the ring is full", r.stats().CacheBytes)
	}
	if r.write(90); r.inMemory() != 100 || r.stats().FileReadBytes != 0 || r.stats().MemoryReadBytes < 100*100<<10 {
		t.Errorf("%d of 100 batches are in memory: %+v", r.inMemory(), r.stats())
	}
	r.write(200)
	eventually.True(t, "the limit", func() bool { return r.stats().CacheBytes <= limit })
	held := r.inMemory()
	if held < 120 || held > 200 {
		t.Errorf("%d batches are in memory", held)
	}
	if got := readAll(t, r.l, 0); len(got) != 300 || r.inMemory() != held {
		t.Errorf("a read of %d old batches leaves %d of %d in memory", len(got), r.inMemory(), held)
	}
	if offset, _, _, ok, err := r.l.OffsetForTimestamp(250); offset != 250 || !ok || err != nil {
		t.Errorf("time 250 is at offset %d, %v", offset, err)
	}
}

func TestCacheGivesMemoryBackButNotFromUnderAReader(t *testing.T) {
	t.Parallel()
	r := newCacheRig(t, 16<<20)
	r.write(100)
	spans, _, err := r.l.Read(ReadRequest{Offset: 0, UpTo: 1, MinOne: true}, nil)
	must.OK(t, err)
	r.spare.Store(-1 << 30)
	eventually.True(t, "only the pinned slab stays", func() bool { r.l.s.shrinkCache(); return r.stats().CacheBytes < 2*256<<10 })
	if raw, _ := testBatch(1, string(make([]byte, 100<<10)), 0); string(spans[0].Mem[21:]) != string(raw[21:]) {
		t.Error("the reader's bytes have changed")
	}
	ReleaseSpans(spans)
	eventually.True(t, "an empty cache", func() bool { r.l.s.shrinkCache(); return r.stats().CacheBytes == 0 })
	if r.write(50); r.stats().CacheBytes != 0 || len(readAll(t, r.l, 0)) != 150 {
		t.Errorf("the cache has %d bytes while memory is short", r.stats().CacheBytes)
	}
}

func TestCacheWatchesTheMachineByItself(t *testing.T) {
	t.Parallel()
	r := newCacheRig(t, 16<<20)
	r.busy.Store(true)
	if r.write(60); r.stats().CacheBytes != 0 {
		t.Errorf("the cache has taken %d bytes without spare CPU time", r.stats().CacheBytes)
	}
	r.busy.Store(false)
	r.l.s.ring.WakeTender()
	eventually.True(t, "spare slabs", func() bool { return r.stats().CacheBytes > 0 })
	r.spare.Store(-1 << 30)
	eventually.True(t, "an empty cache", func() bool { return r.stats().CacheBytes == 0 })
	if age := r.stats().HeldAge; age <= 0 || age > time.Hour {
		t.Errorf("the oldest records in memory are %v old", age)
	}
}
