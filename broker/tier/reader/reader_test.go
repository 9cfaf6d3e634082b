package reader

import (
	"bytes"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"millrace/broker/tier/cache"
	"millrace/broker/tier/object"
	"millrace/broker/tier/store"
	"millrace/broker/tier/store/simstore"
	"millrace/engine"
	"millrace/engine/batch"
	"millrace/engine/disk"
)

var roomy = cache.Options{Bytes: 64 << 20}

func onDisk(t *testing.T) cache.Options {
	return cache.Options{FS: disk.OS(), Dir: filepath.Join(t.TempDir(), "cache"), Bytes: 1 << 20}
}

func TestReadReturnsWhatWasAskedFor(t *testing.T) {
	w := newWorld(t, onDisk(t), 8)
	for range 500 {
		q := engine.ReadRequest{Offset: w.random.Int64N(w.view.End), MaxBytes: w.random.IntN(50 << 10), MinOne: w.random.IntN(2) == 0}
		q.UpTo = q.Offset + w.random.Int64N(100)
		var want []byte
		for _, b := range w.batches {
			if h, _ := batch.ParseHeader(b); h.NextOffset() > q.Offset {
				if h.NextOffset() > q.UpTo || len(want)+len(b) > q.MaxBytes && (!q.MinOne || want != nil) {
					break
				}
				want = append(want, b...)
			}
		}
		// A read ends with its chunk, so the result may take several.
		var got []byte
		for rest := q; ; rest.MinOne = false {
			data, found, err := w.read(rest)
			if err != nil {
				t.Fatal(err)
			}
			if len(data) == 0 {
				break
			}
			got, rest.Offset, rest.MaxBytes = append(got, data...), found.NextOffset, rest.MaxBytes-len(data)
		}
		if !bytes.Equal(got, want) {
			t.Fatalf("%+v: %d bytes, want %d", q, len(got), len(want))
		}
	}
}

func TestAbortedTransactionsAndSeedsComeFromTheirObject(t *testing.T) {
	w := newWorld(t, roomy, 5)
	e := w.manifest.Objects[0]
	if _, found, err := w.read(w.from(e.Begin)); len(found.Aborted) != 1 || found.Aborted[0].FirstOffset != e.Begin {
		t.Errorf("%+v, %v", found, err)
	}
	if _, found, err := w.read(w.from(e.Begin + 2)); len(found.Aborted) != 0 || err != nil {
		t.Errorf("%+v, %v", found, err)
	}
	for atLeast, want := range map[int64]object.Name{e.End: e.Name, e.End + 1: w.view.Newest} {
		var seed []byte
		err := w.await(func(wake func()) (err error) {
			seed, err = w.Seed(w.view, atLeast, wake)
			return err
		})
		if string(seed) != w.view.key(want).String() {
			t.Errorf("at least %d: %s, %v", atLeast, seed, err)
		}
	}
}

func TestSearchFindsTheFirstRecordFromTheStartOn(t *testing.T) {
	w := newWorld(t, roomy, 8)
	search := func(f func(wake func()) (Found, error)) (found Found) {
		if err := w.await(func(wake func()) (err error) { found, err = f(wake); return err }); err != nil {
			t.Fatal(err)
		}
		return found
	}
	greatest := slices.MaxFunc(w.records, func(a, b Found) int { return int(a.Timestamp - b.Timestamp) })
	if got := search(func(wake func()) (Found, error) { return w.MaxTimestamp(w.view, wake) }); got != greatest {
		t.Errorf("%+v, want %+v", got, greatest)
	}
	w.unstamped = true // the manifest then has the time of the upload, which no record has
	w.upload()
	greatest = slices.MaxFunc(w.records, func(a, b Found) int { return int(a.Timestamp - b.Timestamp) })
	if got := search(func(wake func()) (Found, error) { return w.MaxTimestamp(w.view, wake) }); got != greatest {
		t.Errorf("beside a record without a timestamp: %+v, want %+v", got, greatest)
	}
	for range 500 {
		w.view.Start = w.random.Int64N(w.view.End)
		ts := w.random.Int64N(w.view.End + 400)
		var want Found
		if i := slices.IndexFunc(w.records, func(r Found) bool { return r.Offset >= w.view.Start && r.Timestamp >= ts }); i >= 0 {
			want = w.records[i]
		}
		if got := search(func(wake func()) (Found, error) { return w.Search(w.view, ts, wake) }); got != want {
			t.Fatalf("time %d from offset %d: %+v, want %+v", ts, w.view.Start, got, want)
		}
	}
}

func TestEachChunkIsDownloadedOnceAndMostlyAhead(t *testing.T) {
	w := newWorld(t, roomy, 20)
	w.readAll()
	gets, parts := w.store.Calls().Get, 0
	for _, e := range w.indexes {
		parts += 1 + len(e.Value.(*object.Index).Chunks)
	}
	if gets != parts || w.misses > 3 {
		t.Errorf("%d downloads of %d indexes and chunks, %d misses", gets, parts, w.misses)
	}
}

func TestReadsSurviveAStoreThatMisbehaves(t *testing.T) {
	w := newWorld(t, roomy, 10)
	w.store.SetFaults(simstore.Faults{Down: true})
	w.options.Schedule(time.Minute, func() {
		if gets := w.store.Calls().Get; gets > 50 {
			t.Errorf("%d attempts in a minute", gets)
		}
		w.store.SetFaults(simstore.Faults{Fail: 0.3, FlipBit: 0.3})
	})
	w.readAll()
}

func TestDamageIsReportedAndNeverSkipped(t *testing.T) {
	w := newWorld(t, roomy, 2)
	key := w.store.Keys()[0]
	w.store.Damage(key, 100)
	for range 3 {
		if _, found, err := w.read(w.from(0)); !errors.Is(err, object.ErrDamaged) || found.NextOffset != 0 {
			t.Fatalf("%+v, %v", found, err)
		}
	}
	if len(w.damaged) != 1 || w.damaged[0].String() != key {
		t.Errorf("reported %v", w.damaged)
	}
	w.store.Damage(key, 100)
	w.readAll()
}

func TestReaderIsNotStarvedByUploads(t *testing.T) {
	w := newWorld(t, roomy, 1)
	calls := 0
	err := w.await(func(wake func()) error {
		if calls++; calls > 10 {
			return errors.New("the reader waits for each new manifest")
		}
		w.upload()
		_, _, err := w.tryRead(w.from(0), wake)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestManyReadersShareASmallCache(t *testing.T) {
	const limit = 3 * testChunkBytes
	w := newWorld(t, cache.Options{Bytes: limit}, 20)
	offsets := make([]int64, 20)
	for i := range offsets {
		offsets[i] = int64(i) * w.view.End / 20
	}
	for slices.Min(offsets) < w.view.End {
		for i, offset := range offsets {
			_, found, _ := w.tryRead(w.from(offset), nil)
			offsets[i] = found.NextOffset
		}
		if w.step(); w.cache.Stats().Bytes > limit || w.now > time.Hour {
			t.Fatalf("%d bytes after %v, offsets %v", w.cache.Stats().Bytes, w.now, offsets)
		}
	}
}

func TestCacheGivesWayToItsDisk(t *testing.T) {
	o := onDisk(t)
	files := func() int {
		entries, _ := os.ReadDir(o.Dir)
		return len(entries)
	}
	if err := errors.Join(os.Mkdir(o.Dir, 0o700), os.WriteFile(filepath.Join(o.Dir, "old"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	w := newWorld(t, o, 3)
	if files() != 0 {
		t.Error("the start left a file")
	}
	w.readAll()
	if _, _, err := w.Read(w.view, w.from(0), false, nil, nil); !errors.Is(err, engine.ErrWouldBlock) {
		t.Errorf("an event loop may read a file: %v", err)
	}
	w.cache.SetDiskFull(true)
	if w.readAll(); files() != 0 {
		t.Error("a full disk has files")
	}
	w.cache.SetDiskFull(false)

	w = newWorld(t, o, 3)
	w.readAll()
	if err := os.RemoveAll(o.Dir); err != nil {
		t.Fatal(err)
	}
	if w.readAll(); w.cache.Stats().DiskErrors != 1 {
		t.Errorf("%+v after the files were lost", w.cache.Stats())
	}
}

func TestDamagedChunkInTheCacheIsDownloadedAgain(t *testing.T) {
	for name, at := range map[string]func(size int) int{"base offset": func(int) int { return 6 }, "value": func(size int) int { return size - 5 }} {
		o := onDisk(t)
		w := newWorld(t, o, 3)
		w.readAll()
		entries, _ := os.ReadDir(o.Dir)
		for _, e := range entries {
			path := filepath.Join(o.Dir, e.Name())
			content, err := os.ReadFile(path)
			if err == nil {
				content[at(len(content))] ^= 2
				err = os.WriteFile(path, content, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if w.readAll(); w.cache.Stats().DiskErrors == 0 || len(w.damaged) > 0 {
			t.Errorf("%s: %+v, and the objects %v count as damaged", name, w.cache.Stats(), w.damaged)
		}
	}
}

func TestWaitersOfAStuckDownloadDoNotPileUp(t *testing.T) {
	w := newWorld(t, roomy, 1)
	w.delayChunks(time.Hour)
	waiting := 0
	for range 100 {
		for range 1000 {
			waiting++
			_, _, _ = w.tryRead(w.from(0), func() { waiting-- })
		}
		w.options.Schedule(time.Second, func() {})
		for end := w.now + time.Second; w.now < end; {
			w.step()
		}
	}
	if waiting > 3000 {
		t.Errorf("%d calls wait", waiting)
	}
}

func TestSearchPassesTheDownloadsOfConsumers(t *testing.T) {
	w := newWorld(t, roomy, 60)
	w.delayChunks(time.Second)
	for len(w.reads.chunks) < 2*chunkQueueMax {
		for offset := int64(0); offset < w.view.End*9/10; offset += 10 {
			_, _, _ = w.tryRead(w.from(offset), nil)
		}
		if w.step(); w.now > 0 {
			break
		}
	}
	queued, began := len(w.reads.chunks), w.now
	err := w.await(func(wake func()) error {
		_, err := w.Search(w.view, w.records[len(w.records)-1].Timestamp, wake)
		return err
	})
	if err != nil || queued < chunkQueueMax || w.now-began > 3*time.Second {
		t.Errorf("behind %d chunks the search takes %v: %v", queued, w.now-began, err)
	}
}

func TestAThrottledDownloadStartsWhenTheLimitIsLifted(t *testing.T) {
	w := newWorld(t, roomy, 1)
	var pace store.Pace
	rate := int64(1)
	w.options.Throttle = func(bytes int64) func() time.Duration {
		turn := pace.Book(w.now, bytes, rate)
		return func() time.Duration { return pace.Wait(w.now, turn, rate) }
	}
	w.options.Schedule(time.Minute, func() { rate = math.MaxInt64 })
	if w.readAll(); w.now < time.Minute || w.now > time.Minute+2*time.Second {
		t.Errorf("the limit was lifted after a minute of virtual time, and the read has ended after %v", w.now)
	}
}
