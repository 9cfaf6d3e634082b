package engine

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/engine/producer"
)

const testRun = 0xabc

// tieredConfig keeps localBytes here, in segments of segmentBytes. Its total retention would keep nothing.
func tieredConfig(segmentBytes, localBytes int64) LogConfig {
	return LogConfig{SegmentBytes: segmentBytes, Delete: true, Tiered: true, LocalRetentionBytes: localBytes, LocalRetentionMillis: -1}
}

// uploaded tells a log that all its records are committed and in the store.
func uploaded(l *Log) {
	l.SetHighWatermarkHint(l.AppendedEnd())
	l.SetTier(testRun, l.AppendedEnd())
}

// history appends n batches of 1 KiB in epochs of 10. Producer 7 is idempotent, and producer 8 aborts every other transaction.
func history(l *Log, n int) error {
	for range n {
		at := l.AppendedEnd()
		b := batch.NewBuilder(at, int32(at/10))
		if b.SetProducer(7, 0, int32(at)); at%5 == 1 {
			b.SetProducer(8, 0, int32(at/5))
			b.SetTransactional()
		}
		b.Append(at, nil, make([]byte, 1000), nil)
		raw := b.Build()
		if at%5 == 3 {
			raw = batch.BuildMarker(at, int32(at/10), 8, 0, at, []batch.Marker{batch.Abort, batch.Commit}[at%2], 0)
		}
		for err := l.AppendAt(at, raw, at); err != nil; err = l.AppendAt(at, raw, at) {
			if !errors.Is(err, ErrBusy) {
				return err
			}
			if err := l.WaitRoom(); err != nil {
				return err
			}
		}
	}
	return l.Flush(0)
}

// tierSummary describes all that a tiered log knows beside its records.
func tierSummary(l *Log) string {
	return fmt.Sprintf("%d/%d/%d run %x epochs %v producers %v aborted %v", l.LogStartOffset(), l.LocalStart(), l.AppendedEnd(), l.LocalRun(),
		l.epochs.Entries(), l.Producers(), l.AbortedTxns(0, math.MaxInt64))
}

func noError(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantSound(t testing.TB, sim *simdisk.Disk) *offline.CheckReport {
	t.Helper()
	report, err := offline.Check(sim, "/data")
	if err != nil || len(report.Problems) > 0 {
		t.Fatalf("check: %v, %+v", err, report)
	}
	return report
}

// tieredLog returns a log of 100 batches in segments of about ten.
func tieredLog(t *testing.T) (*keptRig, *Log) {
	r := newKeptRig(t, 1)
	l := r.e.Logs()[0]
	l.SetConfig(tieredConfig(8<<10, 0))
	noError(t, history(l, 100))
	return r, l
}

func TestLocalRetentionDropsOnlyUploadedAndCommittedRecords(t *testing.T) {
	r, l := tieredLog(t)
	for _, step := range []struct{ uploaded, committed, least int64 }{{0, 100, 0}, {45, 100, 35}, {100, 65, 55}, {100, 100, 100}} {
		l.SetTier(testRun, step.uploaded)
		l.SetHighWatermarkHint(step.committed)
		r.e.ApplyRetention()
		most := min(step.uploaded, step.committed)
		if local := l.LocalStart(); local < step.least || local > most || l.LogStartOffset() != 0 {
			t.Fatalf("%+v: %s", step, tierSummary(l))
		}
		if err := l.SetLocalStart(most + 1); !errors.Is(err, ErrOffsetOutOfRange) {
			t.Fatalf("%+v: a local start beyond the bound: %v", step, err)
		}
	}
	if r.work(); l.SizeBytes() != 0 || l.EpochAt(0) != 0 || l.EpochAt(55) != 5 {
		t.Errorf("%d bytes: %s", l.SizeBytes(), tierSummary(l))
	}
}

func TestRecordsBelowTheLocalStartAreNotLocal(t *testing.T) {
	_, l := tieredLog(t)
	uploaded(l)
	noError(t, errors.Join(l.SetLocalStart(50), l.SetLogStart(15)))
	for offset, want := range map[int64]error{14: ErrOffsetOutOfRange, 15: ErrNotLocal, 49: ErrNotLocal, 50: nil} {
		if _, err := l.ReadCopy(offset, 100, 1); !errors.Is(err, want) {
			t.Errorf("a read at %d: %v", offset, err)
		}
	}
	if _, _, _, _, err := l.OffsetForTimestamp(70); !errors.Is(err, ErrNotLocal) {
		t.Errorf("a search from the start: %v", err)
	}
	if offset, _, epoch, _, err := l.OffsetForTimestampFrom(70, 50); offset != 70 || epoch != 7 || err != nil {
		t.Errorf("a local search: offset %d, epoch %d, %v", offset, epoch, err)
	}
	if _, end := l.EndOffsetForEpoch(1); end != 20 || l.FirstOffset() != 50 || len(l.AbortedTxns(0, 50)) > 0 || l.Truncate(49, 9) == nil {
		t.Errorf("epoch 1 ends at %d: %s", end, tierSummary(l))
	}
	if noError(t, l.SetLogStart(60)); l.LocalStart() != 60 || l.LocalRun() != 0 {
		t.Errorf("after the log start has passed the local start: %s", tierSummary(l))
	}
}

func TestALocalStartOfAnotherRunStays(t *testing.T) {
	_, l := tieredLog(t)
	uploaded(l)
	noError(t, l.SetLocalStart(50))
	if l.SetTier(testRun+1, 100); l.SetLocalStart(60) == nil || l.LocalRun() != testRun {
		t.Error(tierSummary(l))
	}
}

func TestABrokerDefaultNeitherCompactsNorShortensATieredLog(t *testing.T) {
	r, l := tieredLog(t)
	uploaded(l)
	l.SetConfig(LogConfig{SegmentBytes: 8 << 10, Compact: true, Delete: true})
	r.rest(time.Minute)
	if r.e.ApplyRetention(); l.LocalStart() != 0 || r.e.cleaner.NewWorker(nil).Step() {
		t.Error(tierSummary(l))
	}
	if l.SetTier(0, 0); !r.e.cleaner.NewWorker(nil).Step() {
		t.Error("the log is not compacted without its run either")
	}
}

func TestTotalRetentionOfTheLocalPart(t *testing.T) {
	_, l := tieredLog(t)
	uploaded(l)
	l.SetConfig(LogConfig{Delete: true, Tiered: true, RetentionBytes: 40 << 10, RetentionMillis: 1000})
	if start := l.RetainedFrom(20, false); start <= 20 || l.BytesFrom(start) < 40<<10 || l.BytesFrom(start) > 49<<10 {
		t.Errorf("by size: %d bytes from %d", l.BytesFrom(start), start)
	}
	if bySize, byAge := l.RetainedFrom(70, false), l.RetainedFrom(70, true); bySize != 70 || byAge < 90 {
		t.Errorf("from 70: %d by size, %d by age", bySize, byAge)
	}
}

func TestASeedAndTheRestMakeTheSameState(t *testing.T) {
	r, src := tieredLog(t)
	uploaded(src)
	for name, seedAt := range map[string]func(int64) *Seed{
		"truncated": src.SeedAt,
		"advanced": func(end int64) *Seed {
			seed := src.SeedAt(0)
			for _, b := range readAll(t, src, 0)[:end] {
				h, _ := batch.ParseHeader(b)
				seed.Apply(b, &h)
			}
			seed.Finish(end, 0, r.clock.UnixMilli(), math.MaxInt64)
			if open := seed.OpenTransactions(); (len(open) == 1) != (end%5 == 2) {
				t.Errorf("open at %d: %+v", end, open)
			}
			return seed
		},
	} {
		for _, end := range []int64{40, 47, 52, 100} {
			seed, err := format.DecodeSeed(seedAt(end).AppendTo(nil))
			noError(t, err)
			l := newKeptRig(t, 1).e.Logs()[0]
			noError(t, errors.Join(l.ResetToSeed(seed, 0, testRun), history(l, int(100-end))))
			if got, want := fmt.Sprint(l.epochs, l.Producers(), l.AbortedTxns(end, 100)), fmt.Sprint(src.epochs, src.Producers(), src.AbortedTxns(end, 100)); got != want {
				t.Errorf("%s at %d:\n%s, want\n%s", name, end, got, want)
			}
		}
	}
}

func TestASeedBeyondOneCommitKeepsItsNewestProducers(t *testing.T) {
	r, seed := newKeptRig(t, 1), new(Seed)
	for id := range int64(10_000) {
		seed.Apply(nil, &batch.Header{BaseOffset: id, ProducerID: id})
	}
	noError(t, r.e.Logs()[0].ResetToSeed(seed, 0, testRun))
	r.crash()
	r.open()
	if l := r.e.Logs()[0]; l.TakesOnTrust(&batch.Header{ProducerID: 9_999}) || l.TakesOnTrust(&batch.Header{ProducerID: 8_500}) || !l.TakesOnTrust(&batch.Header{ProducerID: 0}) || seed.Producers.Len() != 10_000 {
		t.Errorf("%d producers are left", len(l.Producers()))
	}
}

// tierSteps are changes of a log with both records of tiering, among appends, truncations and checkpoints.
func tierSteps(r *keptRig, l *Log) []func() error {
	seed := &Seed{Offset: 200, Producers: producer.New()}
	seed.Epochs.Assign(3, 0)
	seed.Epochs.Assign(19, 190)
	seed.Producers.Apply(batch.Header{BaseOffset: 199, ProducerID: 9})
	local := func(offset int64) func() error { return func() error { uploaded(l); return l.SetLocalStart(offset) } }
	round := func() error { _, err := l.s.checkpointer.round(math.MaxUint64); return err }
	return []func() error{
		local(20), round, local(30), func() error { return l.SetLogStart(5) },
		func() error { return l.ResetToSeed(seed, 3, testRun) }, func() error { return history(l, 1) }, round,
		local(201), func() error { return l.Reset(7) }, func() error { return l.ResetToSeed(seed, 0, testRun) },
	}
}

func TestPowerCutsAroundTheRecordsOfTiering(t *testing.T) {
	t.Parallel()
	start := func() (*keptRig, *Log) {
		r := newKeptRig(t, 1, func(o *Options) {
			o.CommitBytesMax, o.RingBytes, o.WALFileBytes, o.WALBytes, o.OnFailed, o.Warn = 16<<10, 128<<10, 64<<10, 256<<10, nil, nil
		})
		l := r.e.Logs()[0]
		l.SetConfig(tieredConfig(8<<10, -1))
		noError(t, history(l, 40))
		return r, l
	}
	r, l := start()
	states, before := []string{tierSummary(l)}, r.disk.Ops()
	for _, step := range tierSteps(r, l) {
		noError(t, step())
		states = append(states, tierSummary(l))
	}
	for cut := range 3 * (r.disk.Ops() - before) {
		r, l := start()
		r.disk.CutAfter(cut/3+1, nil)
		done := 0
		for _, step := range tierSteps(r, l) {
			if step() != nil {
				break
			}
			done++
		}
		r.e.Abandon()
		r.disk.Crash([]simdisk.Policy{simdisk.LoseAll(), simdisk.KeepAll(), r.disk.RandomPolicy()}[cut%3])
		checked := wantSound(t, r.disk).Logs[0]
		r.open()
		l = r.e.Logs()[0]
		if got := tierSummary(l); got != states[done] && got != states[min(done+1, len(states)-1)] {
			t.Fatalf("cut %d in step %d left\n%s, want\n%s", cut, done, got, strings.Join(states[done:], ", or\n"))
		}
		if max(checked.Start, checked.LocalStart) != l.LocalStart() || checked.End != l.AppendedEnd() {
			t.Fatalf("cut %d: check has %+v, the engine %s", cut, checked, tierSummary(l))
		}
		if n := len(readAll(t, l, l.LocalStart())); int64(n) != l.AppendedEnd()-l.LocalStart() || l.LocalRun() != 0 && r.e.meta.Features&format.TieredLogs == 0 {
			t.Fatalf("cut %d: %d batches, features %d: %s", cut, n, r.e.meta.Features, tierSummary(l))
		}
	}
}

func TestRepairKeepsTheLocalStart(t *testing.T) {
	for _, replicated := range []bool{false, true} {
		r, l := tieredLog(t)
		uploaded(l)
		noError(t, l.SetLocalStart(50))
		damaged := l.Segments()[2]
		noError(t, r.e.Close(context.Background()))
		noError(t, r.disk.Rot(damaged.Path, 100, 1))
		o := repairOptions(r.o)
		o.Replicated = func([16]byte, int32) bool { return replicated }
		_, err := offline.Repair(context.Background(), o, true)
		noError(t, err)
		r.open()
		l = r.e.Logs()[0]
		if end := map[bool]int64{false: 100, true: damaged.BaseOffset}[replicated]; !strings.HasPrefix(tierSummary(l), fmt.Sprintf("0/50/%d run abc epochs [{0 0}", end)) {
			t.Errorf("replicated %v: %s", replicated, tierSummary(l))
		}
	}
}

// TestTieredDirectoryOpens: testdata/tiered.tgz was killed with a local start in its checkpoint, and both records of tiering
// in its WAL. It is never made again.
func TestTieredDirectoryOpens(t *testing.T) {
	golden := crashedDirectories(t, "testdata/tiered.tgz")["tiered"]
	wantSound(t, golden.disk)
	var dump bytes.Buffer
	noError(t, offline.Dump(&dump, golden.disk, "/data", offline.DumpOptions{Partition: -1, WAL: true}))
	for _, want := range []string{"below 20 only in the object store (run 0000000000000abc)", "local-start t-0: record", "seed t-1: record"} {
		if !strings.Contains(dump.String(), want) {
			t.Errorf("the dump lacks %q", want)
		}
	}
	e, err := Open(byHand(t, golden.disk))
	noError(t, err)
	defer e.Abandon()
	if got := tierSummary(e.Logs()[0]) + "\n" + tierSummary(e.Logs()[1]) + "\n"; got != golden.logs || e.meta.Features != format.TieredLogs {
		t.Errorf("features %d, and the logs\n%swant\n%s", e.meta.Features, got, golden.logs)
	}
}

func TestWithShortLocalRetentionABatchIsWrittenOnce(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 4)
	for _, l := range r.e.Logs() {
		l.SetConfig(tieredConfig(2<<20, 3<<20))
	}
	r.write(4 << 20)
	written := func() uint64 { return uint64(r.disk.Stats().WriteBytes) }
	before, accepted := written(), r.bytes
	for range 16 {
		r.write(4 << 20)
		for _, l := range r.e.Logs() {
			uploaded(l)
		}
		r.e.ApplyRetention()
		r.rest(20 * time.Millisecond)
	}
	free, total, _ := r.disk.Statfs("/data")
	n, of := written()-before, r.bytes-accepted
	if t.Logf("%d bytes were written for %d, and %d are in use", n, of, total-free); n > of*115/100 || total-free > 40<<20 {
		t.Fail()
	}
}

func TestAFullDiskDropsUploadedRecordsInsteadOfCopyingThem(t *testing.T) {
	t.Parallel()
	r := newKeptRig(t, 3)
	for _, l := range r.e.Logs() {
		l.SetConfig(tieredConfig(2<<20, -1))
	}
	for range 16 {
		r.write(4 << 20)
		r.rest(20 * time.Millisecond)
	}
	for _, l := range r.e.Logs() {
		uploaded(l)
	}
	if r.e.ApplyRetention(); r.e.Filling() || r.e.Logs()[0].LocalStart() != 0 {
		t.Fatal("records were dropped from a disk with room")
	}
	free, total, _ := r.disk.Statfs("/data")
	r.disk.SetCapacity(total - free + 2<<20)
	if r.e.StepClock(); !r.e.DiskFull() {
		t.Fatal("the disk is not full")
	}
	before := r.disk.Stats().WriteBytes
	for range 4 {
		r.e.ApplyRetention()
		r.work()
	}
	if written := r.disk.Stats().WriteBytes - before; r.e.Filling() || written > 1<<20 {
		t.Errorf("filling %v, %d bytes written", r.e.Filling(), written)
	}
	for _, l := range r.e.Logs() {
		if l.LogStartOffset() != 0 || l.LocalStart() == 0 || l.LocalStart() == l.AppendedEnd() {
			t.Errorf("only the oldest records must go: %s", tierSummary(l))
		}
	}
}
