package segments

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"millrace/engine/disk"
	"millrace/engine/internal/gate"
	"millrace/internal/testkit/must"
)

// pagesAt returns the keys of the pages from one number up to another.
func pagesAt(from, to int64) (keys []blockKey) {
	for ; from < to; from++ {
		keys = append(keys, blockKey{pos: from * disk.HugePage})
	}
	return keys
}

// slowPages returns a queue whose pages take 10 ms, half of them at the gate, and a channel with those that were begun.
func slowPages() (*pageQueue, chan blockKey) {
	begun := make(chan blockKey, 1000)
	return newPageQueue(func(key blockKey, held *time.Duration) {
		begun <- key
		time.Sleep(10 * time.Millisecond)
		*held += 5 * time.Millisecond
	}, time.Now), begun
}

func TestPagesAreLoadedSideBySideAndOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, begun := slowPages()
		keys, began := pagesAt(0, 2*pagesInFlight+1), time.Now()
		q.expect(keys...)
		q.expect(keys...)
		if held := q.claim(keys[pagesInFlight]); held != 0 || time.Since(began) != 0 {
			t.Errorf("the claim of a queued page has waited for %v", time.Since(began))
		}
		if held := q.claim(keys[0]); held != 5*time.Millisecond || time.Since(began) != 10*time.Millisecond {
			t.Errorf("the claim of a loading page has waited for %v, and for %v at the gate", time.Since(began), held)
		}
		q.loaders.Wait()
		for _, key := range keys {
			q.claim(key)
		}
		if len(begun) != 2*pagesInFlight || time.Since(began) != 20*time.Millisecond || len(q.pages) > 0 {
			t.Errorf("%d pages took %v, and %d are left", len(begun), time.Since(began), len(q.pages))
		}
	})
}

func TestUnclaimedPagesHoldUpFurtherOnesForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, begun := slowPages()
		want := func(n int, when string) {
			if q.loaders.Wait(); len(begun) != n {
				t.Errorf("%s, %d pages are loaded, want %d", when, len(begun), n)
			}
		}
		keys := pagesAt(0, 100)
		q.expect(keys...)
		want(unclaimedMax, "without a claim")
		q.claim(keys[0])
		want(unclaimedMax+1, "after one claim")
		time.Sleep(2 * unclaimedKept)
		q.expect()
		want(2*unclaimedMax+1, "after the consumer has left")
		q.close()
		q.claim(keys[2*unclaimedMax])
		want(2*unclaimedMax+1, "after close")
	})
}

// residentPages returns which of the first n huge pages of a file are in the page cache, once the read-ahead has ended.
func (r *rig) residentPages(path string, n int64) (pages []int64) {
	r.store.segmentPages.loaders.Wait()
	f := must.Get(disk.OS().OpenFile(path, 0, 0))
	defer func() { must.OK(r.t, f.Close()) }()
	for page := range n {
		if !disk.Evicted(f, page*disk.HugePage, min((page+1)*disk.HugePage, must.Get(f.Size()))) {
			pages = append(pages, page)
		}
	}
	return pages
}

// consume reads a MiB of the first list as a consumer does, and returns the next offset.
func (r *rig) consume(offset int64) int64 {
	spans, info, err := r.lists[0].Read(&Request{Offset: offset, UpTo: math.MaxInt64, MaxBytes: 1 << 20, MayBlock: true, Verified: true}, math.MaxInt64, nil)
	must.OK(r.t, err)
	r.wantBatches(spans, 0, offset, int(info.NextOffset-offset))
	return info.NextOffset
}

// evictActive drops the active segment of the first list from the page cache, and returns its path.
func (r *rig) evictActive() string {
	path := r.lists[0].Active().Path()
	f := must.Get(disk.OS().OpenFile(path, 0, 0))
	must.OK(r.t, f.Fdatasync())
	must.OK(r.t, f.AdviseDontNeed(0, 0))
	must.OK(r.t, f.Close())
	if len(r.residentPages(path, 7)) > 0 {
		r.t.Skip("the temporary folder is not on a block device")
	}
	return path
}

func TestTheReadAheadGrowsWhileOneSegmentIsRead(t *testing.T) {
	r := newRig(t, 1, nil)
	for range 300 {
		r.append(0, Batch{Bytes: r.next(0, 64<<10)})
	}
	path := r.evictActive()
	offset := r.consume(0)
	if got := r.residentPages(path, 2); len(got) != 2 {
		t.Errorf("after the first read the pages %v are resident", got)
	}
	for range pagesInFlight {
		offset = r.consume(offset)
	}
	if got := r.residentPages(path, 7); len(got) != 7 {
		t.Errorf("after 5 MiB the pages %v are resident", got)
	}
}

func TestAReadOfACrowdedSlowDiskTakesLittleMoreThanItReturns(t *testing.T) {
	r := newRig(t, 1, func(o *Options) { o.Gate = gate.New() }) // a device counts as slow until it has been fast
	for range 300 {
		r.append(0, Batch{Bytes: r.next(0, 64<<10)})
	}
	path := r.evictActive()
	q := Request{UpTo: math.MaxInt64, MaxBytes: 600_000, MayBlock: true, Verified: true, Crowded: true}
	spans, _, err := r.lists[0].Read(&q, math.MaxInt64, nil)
	must.OK(t, err)
	r.wantBatches(spans, 0, 0, 9)
	if got := r.residentPages(path, 3); len(got) > 0 {
		t.Errorf("the huge pages %v are resident", got)
	}
}

func TestASegmentWithStubsIsReadAheadWhereItHasBatchesOfItsOwn(t *testing.T) {
	r := newRig(t, 1, nil)
	r.keep(20, 64<<10)
	for range 300 {
		r.append(0, Batch{Bytes: r.next(0, 50_000)})
	}
	path := r.evictActive()
	offset := r.consume(0)
	if got := r.residentPages(path, 7); len(got) > 0 {
		t.Errorf("after a read of stubs the pages %v are resident", got)
	}
	for range 1 + pagesInFlight {
		offset = r.consume(offset)
	}
	if got := r.residentPages(path, 7); len(got) != 7 {
		t.Errorf("after 5 MiB of its own batches the pages %v are resident", got)
	}
}
