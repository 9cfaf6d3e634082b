package batch

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"testing"

	"millrace/internal/testkit/must"
)

// largeBatch has records of which every third is a tombstone. Values and the first key have size bytes.
func largeBatch(codec Codec, count, size int) []byte {
	b := NewBuilder(0, 0)
	b.SetCodec(codec)
	b.Append(1000, bytes.Repeat([]byte("k"), size), nil, nil)
	for i := 1; i < count; i++ {
		var value []byte
		if i%3 != 0 {
			value = bytes.Repeat([]byte{byte(i)}, size)
		}
		b.Append(1000+int64(i), fmt.Append(nil, i), value, []RecordHeader{{Key: "h", Value: []byte("v")}})
	}
	return b.Build()
}

// describe lists all fields of the records that keep accepts.
func describe(t *testing.T, b []byte, keep func(*Record) bool) (all []byte) {
	t.Helper()
	_, err := Validate(b)
	must.OK(t, err)
	var r Reader
	must.OK(t, r.Reset(b, 1<<30))
	for range r.Header().NumRecords {
		rec, err := r.Next()
		must.OK(t, err)
		if keep(&rec) {
			all = fmt.Appendf(all, "%d %d %s %t %s %v\n", r.Offset(&rec), r.Timestamp(&rec), rec.Key, rec.IsTombstone(), rec.Value, rec.Headers.AppendTo(nil))
		}
	}
	return all
}

func allRecords(*Record) bool { return true }

// allocatedBy returns the bytes that f allocates.
func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestStreamedBatchesKeepTheirRecords(t *testing.T) {
	even := func(r *Record) bool { return r.OffsetDelta%2 == 0 }
	for _, size := range []int{3000, 200_000} { // below and above a piece
		for i, from := range codecs {
			raw, to := largeBatch(from, 4_000_000/size, size), codecs[(i+1)%len(codecs)]
			out, _, _, err := Recompress(raw, to, &anyRecord, NoLimit, NoLimit)
			must.OK(t, err)
			if !bytes.Equal(describe(t, out, allRecords), describe(t, raw, allRecords)) || len(fetched(t, out, false)) != 4_000_000/size {
				t.Errorf("%v to %v, records of %d bytes: other records", from, to, size)
			}
			keep := func(r *Record) bool {
				if r.IsTombstone() != (r.OffsetDelta%3 == 0) || r.OffsetDelta == 0 && len(r.Key) != size {
					t.Errorf("%v: record %d has a key of %d bytes; tombstone: %t", from, r.OffsetDelta, len(r.Key), r.IsTombstone())
				}
				return even(r)
			}
			out, _, err = Filter(nil, raw, FilterOptions{Keep: keep, DeleteHorizonMillis: 1_800_000_000_000, MaxUncompressed: NoLimit})
			must.OK(t, err)
			if !bytes.Equal(describe(t, out, allRecords), describe(t, raw, even)) {
				t.Errorf("%v, records of %d bytes: the filter leaves other records", from, size)
			}
		}
	}
}

func TestStreamedBatchesAreNotHeldInMemory(t *testing.T) {
	raw := largeBatch(Zstd, 96, 1<<20) // 64 MiB of records
	for _, to := range codecs[:len(codecs)-1] {
		var err error
		if n := allocatedBy(func() { _, _, _, err = Recompress(raw, to, &anyRecord, NoLimit, 20_000) }); n > 20<<20 || !errors.Is(err, ErrOversized) {
			t.Errorf("to %v: %d bytes allocated, %v", to, n, err)
		}
	}
	var res FilterResult
	o := FilterOptions{Keep: func(r *Record) bool { return r.OffsetDelta != 1 }, MaxUncompressed: NoLimit}
	if n := allocatedBy(func() { _, res, _ = Filter(nil, raw, o) }); n > 32<<20 || res.Kept != 95 {
		t.Errorf("filter: %d bytes allocated, %+v", n, res)
	}
}

// TestRecompressionStopsAtTheSizeLimit: the damage at the end of the batch is never reached.
func TestRecompressionStopsAtTheSizeLimit(t *testing.T) {
	value := make([]byte, 4<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	packed := compress(nil, append(appendRecord(nil, 0, 0, nil, value, nil), "left over"...), LZ4)
	for _, to := range codecs {
		if _, _, _, err := Recompress(packedBatch(LZ4, 1, packed), to, &anyRecord, NoLimit, 1<<20); !errors.Is(err, ErrOversized) {
			t.Errorf("to %v: %v", to, err)
		}
	}
}

func TestRecompressionToSnappyFindsDistantRepeats(t *testing.T) {
	noise := make([]byte, 40_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	raw := packedBatch(None, 1, appendRecord(nil, 0, 0, nil, bytes.Repeat(noise, 22), nil))
	_, _, _, err := Recompress(raw, Snappy, &anyRecord, NoLimit, 256<<10)
	must.OK(t, err)
}

func TestDecodersKeepNoLargeBuffers(t *testing.T) {
	packed := compress(nil, make([]byte, 32<<20), Zstd)
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	_, err := Decompress(nil, packed, Zstd, 64<<20)
	must.OK(t, err)
	// A frame with a window of 128 MiB, and one block that repeats a zero.
	wide := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, 17 << 3, 0x03, 0x00, 0x10, 0}
	if _, _, err := Inspect(packedBatch(Zstd, 1, wide), &anyRecord, NoLimit); !errors.Is(err, ErrRecord) {
		t.Fatalf("the frame is not decoded: %v", err)
	}
	if kept := heap() - before; kept > 8<<20 {
		t.Errorf("%d bytes stay in use", kept)
	}
}
