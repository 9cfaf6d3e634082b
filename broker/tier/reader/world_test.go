package reader

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"millrace/broker/tier/cache"
	"millrace/broker/tier/object"
	"millrace/broker/tier/store/simstore"
	"millrace/engine"
	"millrace/engine/batch"
)

// world is a Reader over one partition, with jobs that run on the test's goroutine in virtual time.
type world struct {
	unstamped bool // the first batch of a new object has no timestamps

	*Reader
	t       *testing.T
	random  *rand.Rand
	store   *simstore.Store
	cache   *cache.Cache
	now     time.Duration
	jobs    []job
	damaged []object.Key

	view     View
	manifest object.Manifest
	batches  [][]byte
	records  []Found
}

type job struct {
	at  time.Duration
	run func()
}

const testChunkBytes = 40 << 10

func newWorld(t *testing.T, o cache.Options, objects int) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(1, 2)), store: simstore.New(1), cache: cache.New(o)}
	w.Reader = New(Options{
		Store: w.store, Cache: w.cache,
		Schedule: func(after time.Duration, run func()) { w.jobs = append(w.jobs, job{w.now + after, run}) },
		OnDamage: func(key object.Key, _ error) { w.damaged = append(w.damaged, key) },
	})
	w.step()
	for range objects {
		w.upload()
	}
	return w
}

// upload adds an object with batches of many sizes, holes, and timestamps that mostly grow. Each object has one aborted
// transaction, at its first two offsets.
func (w *world) upload() {
	begin := w.view.End
	key := object.Key{Partition: w.view.Partition, Name: object.Name{Begin: begin, Random: w.random.Uint64()}}
	b := object.NewBuilder(key, object.Options{ChunkBytes: testChunkBytes, PageObjects: 3})
	var data []byte
	for range 60 {
		base := b.End() + int64(w.random.IntN(10)/9)
		one := batch.NewBuilder(base, int32(begin))
		for i := range int64(1 + w.random.IntN(3)) {
			r := Found{OK: true, Offset: base + i, Timestamp: base + w.random.Int64N(300), Epoch: int32(begin)}
			if w.unstamped && len(data) == 0 {
				r.Timestamp = batch.NoTimestamp
			}
			one.Append(r.Timestamp, nil, make([]byte, w.random.IntN(2000)), nil)
			w.records = append(w.records, r)
		}
		built := one.Build()
		if _, err := b.Add(built); err != nil {
			w.t.Fatal(err)
		}
		w.batches, data = append(w.batches, built), append(data, built...)
	}
	aborted := []engine.AbortedTxn{{ProducerID: 1, FirstOffset: begin, LastOffset: begin + 1}}
	u, err := b.Finish(object.Trailer{End: b.End() + int64(w.random.IntN(2)), Previous: w.manifest, Aborted: aborted, Seed: []byte(key.String())})
	if err == nil {
		err = w.store.Put(w.t.Context(), key.String(), u.Body(func() io.Reader { return bytes.NewReader(data) }))
	}
	if err != nil {
		w.t.Fatal(err)
	}
	w.manifest, w.view.End, w.view.Newest = u.Index.Manifest, u.Index.Entry().End, key.Name
}

// delayChunks lets the download of each chunk wait for a time.
func (w *world) delayChunks(d time.Duration) {
	w.options.Throttle = func(int64) func() time.Duration {
		at := w.now + d
		return func() time.Duration { return at - w.now }
	}
}

// step runs the earliest job.
func (w *world) step() {
	if len(w.jobs) == 0 {
		w.t.Fatal("a caller waits, and no job will wake it")
	}
	slices.SortStableFunc(w.jobs, func(a, b job) int { return int(a.at - b.at) })
	j := w.jobs[0]
	w.jobs, w.now = w.jobs[1:], j.at
	j.run()
}

// await repeats a call each time that it is woken.
func (w *world) await(call func(wake func()) error) error {
	for {
		woken := false
		if err := call(func() { woken = true }); !errors.Is(err, ErrPending) {
			return err
		}
		for !woken {
			w.step()
		}
	}
}

// tryRead returns the bytes of one call of Read.
func (w *world) tryRead(q engine.ReadRequest, wake func()) (data []byte, found Records, err error) {
	q.MayBlock = true
	spans, found, err := w.Read(w.view, q, true, nil, wake)
	for _, s := range spans {
		if data = s.Mem; data == nil {
			data = make([]byte, s.Len)
			err = s.Owner.(*cache.Chunk).ReadAt(data, int(s.Pos))
		}
		s.Owner.Release()
	}
	return data, found, err
}

func (w *world) read(q engine.ReadRequest) (data []byte, found Records, err error) {
	err = w.await(func(wake func()) error {
		data, found, err = w.tryRead(q, wake)
		return err
	})
	return data, found, err
}

func (w *world) from(offset int64) engine.ReadRequest {
	return engine.ReadRequest{Offset: offset, UpTo: w.view.End, MaxBytes: 10 << 10, MinOne: true}
}

// readAll reads the whole view, and compares it with what was uploaded. It repeats reads that find damage.
func (w *world) readAll() {
	w.t.Helper()
	var all []byte
	for offset := int64(0); offset < w.view.End; {
		data, found, err := w.read(w.from(offset))
		if errors.Is(err, object.ErrDamaged) && w.now < time.Hour {
			w.step()
			continue
		}
		if err != nil {
			w.t.Fatal(err)
		}
		all, offset = append(all, data...), found.NextOffset
		for slices.ContainsFunc(w.jobs, func(j job) bool { return j.at == w.now }) {
			w.step() // the store is faster than the client
		}
	}
	if !bytes.Equal(all, bytes.Join(w.batches, nil)) {
		w.t.Fatal("the batches differ from those that were uploaded")
	}
}
