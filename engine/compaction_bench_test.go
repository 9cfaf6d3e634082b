package engine

import (
	"context"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/internal/compact"
	"millrace/internal/testkit/must"
)

var compactionKeys = flag.Int("compaction.keys", 1_000_000, "distinct keys of the large case of BenchmarkCompaction")

// BenchmarkCompaction cleans a log in which a fifth of the keys was written twice. Besides the time it reports what the process has read and written
// for it, and how much more memory it had than before.
func BenchmarkCompaction(b *testing.B) {
	for _, keys := range []int{1000, *compactionKeys} {
		b.Run(fmt.Sprintf("keys=%d", keys), func(b *testing.B) {
			var read, written, memory int64
			var cpu time.Duration
			for b.Loop() {
				b.StopTimer()
				e, l := openCompacted(b, int64(max(keys*12, 16<<10)))
				fillKeyed(b, l, keys)
				rss := processNumber(b, "status", "VmRSS:")
				if err := os.WriteFile("/proc/self/clear_refs", []byte("5"), 0); err != nil { // VmHWM begins anew
					b.Fatal(err)
				}
				r, w := processNumber(b, "io", "rchar:"), processNumber(b, "io", "wchar:")
				c := processTime(b)
				b.StartTimer()
				e.Compact()
				b.StopTimer()
				cpu += processTime(b) - c
				read += processNumber(b, "io", "rchar:") - r
				written += processNumber(b, "io", "wchar:") - w
				memory = max(memory, processNumber(b, "status", "VmHWM:")-rss)
				_ = e.Close(context.Background())
				_ = os.RemoveAll(e.o.Dir)
				b.StartTimer()
			}
			b.ReportMetric(cpu.Seconds()/float64(b.N), "cpu-s/op")
			b.ReportMetric(float64(read)/float64(b.N)/1e6, "MB-read/op")
			b.ReportMetric(float64(written)/float64(b.N)/1e6, "MB-written/op")
			b.ReportMetric(float64(memory)/1e3, "MB-memory")
		})
	}
}

// BenchmarkCompactionOfUpdates cleans a log of lz4 batches in which each key was written about eleven times, in random order.
func BenchmarkCompactionOfUpdates(b *testing.B) {
	const perBatch = 150
	keys := *compactionKeys / 2
	batches := keys * 11 / perBatch
	var cpu time.Duration
	for b.Loop() {
		b.StopTimer()
		e, l := openCompacted(b, int64(keys)*32)
		rng := rand.New(rand.NewPCG(1, 2))
		var key, value []byte
		for i := range batches {
			builder := batch.NewBuilder(0, 0)
			builder.SetCodec(batch.LZ4)
			for range perBatch {
				key = fmt.Appendf(key[:0], "key-%08d", rng.IntN(keys))
				value = fmt.Appendf(value[:0], `{"account":"%x","state":"active","currency":"EUR","balance":%d,"region":"eu-west"}`, rng.Uint64(), rng.IntN(1e6))
				builder.Append(int64(i), key, value, nil)
			}
			raw := builder.Build()
			appendOne(b, l, raw, must.Get(batch.ParseHeader(raw)))
		}
		awaitSegments(b, l)
		before, size := processTime(b), l.SizeBytes()
		b.StartTimer()
		e.Compact()
		b.StopTimer()
		if cpu += processTime(b) - before; l.SizeBytes() > size/2 {
			b.Fatalf("%d of %d bytes are left", l.SizeBytes(), size)
		}
		_ = e.Close(context.Background())
		_ = os.RemoveAll(e.o.Dir)
		b.StartTimer()
	}
	b.ReportMetric(float64(cpu)/float64(b.N*batches*perBatch), "cpu-ns/record")
}

// openCompacted returns an engine with a compacted log that no background worker cleans.
func openCompacted(b *testing.B, segmentBytes int64) (*Engine, *Log) {
	o := benchOptions(b)
	o.Cleaner = func() CleanerOptions {
		c := compact.DefaultLimits()
		c.Backoff = time.Hour
		return c
	}
	e := mustOpen(b, o)
	cfg := LogConfig{Compact: true, SegmentBytes: segmentBytes, RetentionBytes: -1, RetentionMillis: -1}
	return e, must.Get(e.CreateLogs([]LogSpec{{Topic: "bench", Config: cfg}}))[0]
}

// fillKeyed appends every key once and a fifth of them, at random, again; all but the newest segment is ready to be cleaned then.
func fillKeyed(b *testing.B, l *Log, keys int) {
	rng := rand.New(rand.NewPCG(1, 2))
	builder, n := batch.NewBuilder(0, 0), 0
	value := make([]byte, 90)
	for i := range keys + keys/5 {
		key := i
		if i >= keys {
			key = rng.IntN(keys)
		}
		binary.LittleEndian.PutUint64(value, rng.Uint64())
		builder.Append(int64(i), fmt.Appendf(nil, "key-%08d", key), value, nil)
		if n++; n == 150 || i == keys+keys/5-1 {
			raw := builder.Build()
			h, err := batch.ParseHeader(raw)
			if err != nil {
				b.Fatal(err)
			}
			appendOne(b, l, raw, h)
			builder, n = batch.NewBuilder(0, 0), 0
		}
	}
	awaitSegments(b, l)
}

// awaitSegments waits until the segments have all records of a log.
func awaitSegments(b *testing.B, l *Log) {
	awaitAck(b, l, l.AppendedEnd())
	for len(l.Segments()) == 0 || l.Segments()[len(l.Segments())-1].NextOffset < l.AppendedEnd() {
		l.askForCheckpoint()
		time.Sleep(10 * time.Millisecond)
	}
}

// processTime is what the process has used of processors.
func processTime(b *testing.B) time.Duration {
	var r syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &r); err != nil {
		b.Fatal(err)
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// processNumber is a field of a file of /proc/self.
func processNumber(b *testing.B, file, field string) int64 {
	text, err := os.ReadFile("/proc/self/" + file)
	if err != nil {
		b.Skip(err)
	}
	_, rest, _ := strings.Cut(string(text), field)
	var n int64
	if _, err := fmt.Sscan(rest, &n); err != nil {
		b.Fatal(err)
	}
	return n
}
