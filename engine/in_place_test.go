package engine

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
)

// inPlaceRun is an engine on a simulated disk whose log writes in place as soon as it can.
type inPlaceRun struct {
	t    *testing.T
	o    Options
	sim  *simdisk.Disk
	e    *Engine
	l    *Log
	want map[int64][]byte
}

func newInPlaceRun(t *testing.T, set func(*sabotage)) *inPlaceRun {
	r := &inPlaceRun{t: t, sim: simdisk.New(1), want: make(map[int64][]byte)}
	r.o = byHand(t, r.sim)
	r.o.CommitBytesMax = 128 << 10
	r.o.inPlace = inPlaceLimits{batch: 1, reserve: 4 << 20}
	r.o.Now = func() time.Time { return time.Unix(1_700_000_000, 0) } // nothing ends for lack of time
	if set != nil {
		set(&r.o.sabotage)
	}
	var err error
	if r.e, err = Open(r.o); err != nil {
		t.Fatal(err)
	}
	logs, err := r.e.CreateLogs([]LogSpec{{TopicID: TopicID{1}, Topic: "t"}})
	if err != nil {
		t.Fatal(err)
	}
	r.l = logs[0]
	for range 10 {
		r.e.StepBackground() // makes the WAL's files
	}
	t.Cleanup(func() { r.e.Abandon() })
	return r
}

// append adds a batch of about n bytes.
func (r *inPlaceRun) append(n int) {
	r.t.Helper()
	raw, h := testBatch(1, string(make([]byte, n)), int64(len(r.want)))
	a, err := r.l.Append(AppendRequest{Batch: raw, Header: h})
	for errors.Is(err, ErrBusy) {
		r.settle()
		r.e.StepBackground()
		a, err = r.l.Append(AppendRequest{Batch: raw, Header: h})
	}
	if err != nil {
		r.t.Fatal(err)
	}
	r.want[a.BaseOffset] = raw
}

// settle works until all that was appended is durable.
func (r *inPlaceRun) settle() {
	for r.e.Step() {
	}
}

// begin appends until the log writes in place.
func (r *inPlaceRun) begin() {
	r.t.Helper()
	if !r.tryBegin() {
		r.t.Fatal("the log never writes in place")
	}
}

// tryBegin is begin for a log that may never write in place. It reports whether the log does.
func (r *inPlaceRun) tryBegin() bool {
	r.t.Helper()
	for range 100 {
		if r.l.into != nil {
			return true
		}
		r.append(9000)
		r.settle()
		if !r.l.dirDurable.Load() {
			if _, err := r.l.s.writer.round(^uint64(0)); err != nil {
				r.t.Fatal(err)
			}
		}
		r.l.s.writer.want(r.l)
		r.l.s.writer.step()
	}
	return false
}

// reopen ends the process with a power cut, and opens the directory again.
func (r *inPlaceRun) reopen(cut simdisk.Policy) RecoveryReport {
	r.t.Helper()
	r.e.Abandon()
	r.sim.Crash(cut)
	var err error
	if r.e, err = Open(r.o); err != nil {
		r.t.Fatal(err)
	}
	r.l = r.e.Log(TopicID{1}, 0)
	return r.e.Recovery()
}

// Large batches go to the device once, and are read from memory and file like any others.
func TestInPlaceBatchesAreWrittenOnce(t *testing.T) {
	r := newInPlaceRun(t, nil)
	r.begin()
	written := func() uint64 {
		s := r.e.Stats().Shards[0]
		return s.WALBytes + s.SegmentBytes
	}
	before, bytes := written(), uint64(0)
	for i := range 20 {
		r.append(60_000 + 100*i)
		bytes += 60_000
	}
	r.settle()
	checkDense(t, r.l, r.want)
	if err := r.l.s.writer.mover.moveLog(r.l); err != nil {
		t.Fatal(err)
	}
	if r.l.unmoved != 0 {
		t.Errorf("%d bytes are in no segment", r.l.unmoved)
	}
	if n := written() - before; n > bytes*11/10 {
		t.Errorf("%d bytes were written for %d", n, bytes)
	}
	r.l.forgetBefore(r.l.AppendedEnd())
	checkDense(t, r.l, r.want)
}

// What was acknowledged is there after a power cut, and after another one that comes before a checkpoint: until then only the WAL says that
// the file with the batches is needed.
func TestInPlaceBatchesSurvivePowerCuts(t *testing.T) {
	for name, set := range map[string]func(*sabotage){"": nil, "taken for an orphan": func(s *sabotage) { s.orphanInPlace = true }} {
		r := newInPlaceRun(t, set)
		r.begin()
		for i := range 20 {
			r.append(3000 + 500*i)
			r.settle()
		}
		r.append(20) // declares the commits before it flushed
		r.settle()
		lost := false
		for _, cut := range []simdisk.Policy{simdisk.LoseAll(), simdisk.KeepAll(), simdisk.LoseAll()} {
			lost = lost || len(r.reopen(cut).Damage) > 0
			r.e.deleteOrphanFiles(func() bool { return true })
		}
		if lost != (set != nil) {
			t.Errorf("%s: batches were lost: %v", name, lost)
		}
		if set == nil {
			checkDense(t, r.l, r.want)
		}
	}
}

// A truncation removes batches whose records the next opening reads once more. So their blocks must stay as they are.
func TestTruncatedInPlaceBatchesCanBeReplayed(t *testing.T) {
	for name, set := range map[string]func(*sabotage){"": nil, "their blocks are padded": func(s *sabotage) { s.padInPlace = true }} {
		r := newInPlaceRun(t, set)
		r.begin()
		r.append(1000)
		r.settle()
		if err := r.l.s.writer.mover.moveLog(r.l); err != nil {
			t.Fatal(err)
		}
		end := r.l.AppendedEnd()
		r.append(9000)
		r.settle()
		if err := r.l.Truncate(end, 0); err != nil {
			t.Fatal(err)
		}
		delete(r.want, end)
		r.append(100)
		r.settle()
		if err := r.l.s.writer.mover.moveLog(r.l); err != nil {
			t.Fatal(err)
		}
		r.append(20)
		r.settle()
		damaged := len(r.reopen(simdisk.KeepAll()).Damage) > 0
		if damaged != (set != nil) {
			t.Errorf("%s: damage was found: %v", name, damaged)
		}
		if set == nil {
			checkDense(t, r.l, r.want)
		}
	}
}

// After a clean stop earlier versions open the directory: where they read, there is no commit that they would refuse.
func TestInPlaceBatchesLeaveAWayBack(t *testing.T) {
	r := newInPlaceRun(t, nil)
	r.begin()
	for range 10 {
		r.append(9000)
	}
	if err := r.e.Close(context.Background()); err != nil {
		t.Fatal(err)
	}
	var newest *walFile
	s := r.e.shards[0]
	for _, w := range append(append(s.freeFiles, s.fullFiles...), s.cur) {
		if newest == nil || w.generation > newest.generation {
			newest = w
		}
	}
	f, err := r.sim.OpenFile(s.walPath(newest.name), 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	b := disk.AlignedAlloc(int(newest.pos))
	if err := format.ReadFull(f, b, 0); err != nil {
		t.Fatal(err)
	}
	commits := 0
	for at := format.BlockSize; at < len(b); commits++ {
		h, problem := format.PeekCommit(b[at:])
		if problem != format.CommitOK || h.Features != 0 {
			t.Fatalf("commit %d: %s, features %d", h.LSN, problem, h.Features)
		}
		at += int(h.Size)
	}
	if commits == 0 {
		t.Error("the newest file has no commits")
	}
	if r.e, err = Open(r.o); err != nil {
		t.Fatal(err)
	}
	checkDense(t, r.e.Log(TopicID{1}, 0), r.want)
}

// Several logs write in place while others append, read, seal and truncate, each on its own thread.
func TestInPlaceBatchesBesideOtherWork(t *testing.T) {
	o := testOptions(t)
	o.inPlace = inPlaceLimits{batch: 2000, period: time.Millisecond, reserve: 1 << 20}
	e := mustOpen(t, o)
	logs := mustCreate(t, e, "t", 4)
	want := make([]map[int64][]byte, len(logs))
	for i, l := range logs {
		raw, h := testBatch(1, randomValue(1, 9000), 1)
		want[i] = map[int64][]byte{appendOne(t, l, raw, h).BaseOffset: raw}
	}
	mustClose(t, e) // the checkpoint flushes the names of the folders
	e = mustOpen(t, o)
	for i := range logs {
		logs[i] = e.Log(logs[i].TopicID(), int32(i))
	}
	for _, l := range logs {
		l.SetConfig(LogConfig{SegmentBytes: 4 << 20, RetentionBytes: -1, RetentionMillis: -1})
	}
	var work sync.WaitGroup
	for i, l := range logs {
		work.Go(func() {
			rng := rand.New(rand.NewPCG(1, uint64(i)))
			for n := range 400 {
				raw, h := testBatch(1, randomValue(uint64(n), 1+rng.IntN([]int{200, 60_000}[min(1, rng.IntN(5))])), int64(n))
				r := appendOne(t, l, raw, h)
				want[i][r.BaseOffset] = raw
				if n%5 == 0 {
					awaitEnd(t, l, r.LastOffset+1)
				}
				if i == 0 && n%50 == 49 {
					if err := l.Truncate(r.BaseOffset, 0); err != nil {
						t.Error(err)
					}
					delete(want[i], r.BaseOffset)
				}
			}
		})
	}
	quit := make(chan struct{})
	var others sync.WaitGroup
	for _, f := range []func(*Log){
		func(l *Log) {
			spans, _, err := l.Read(ReadRequest{Offset: l.LogStartOffset(), UpTo: l.AckEnd(), MaxBytes: 1 << 20, MinOne: true, MayBlock: true}, nil)
			if err != nil && !errors.Is(err, ErrOffsetOutOfRange) {
				t.Error(err)
			}
			spanBytes(t, spans)
		},
		func(l *Log) {
			if err := l.sealExpired(time.Now().Add(time.Hour).UnixMilli(), &LogConfig{SegmentMillis: 1, SegmentBytes: 1 << 20, RetentionMillis: -1, RetentionBytes: -1}); err != nil {
				t.Error(err)
			}
		},
	} {
		others.Go(func() {
			pace := time.NewTicker(time.Millisecond)
			defer pace.Stop()
			for n := 0; ; n++ {
				select {
				case <-quit:
					return
				case <-pace.C:
					f(logs[n%len(logs)])
				}
			}
		})
	}
	work.Wait()
	close(quit)
	others.Wait()
	for i, l := range logs {
		checkDense(t, l, want[i])
	}
	inPlace := uint64(0)
	for _, l := range logs {
		for _, g := range l.stable.segments {
			inPlace += g.lastSeq.Load()
		}
	}
	if inPlace == 0 {
		t.Error("nothing was written in place")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_ = e.Close(ctx) // without a last checkpoint
	e = mustOpen(t, o)
	defer mustClose(t, e)
	if r := e.Recovery(); len(r.Damage)+len(r.Quarantined) > 0 {
		t.Fatalf("%+v", r)
	}
	for i := range logs {
		checkDense(t, e.Log(logs[i].TopicID(), int32(i)), want[i])
	}
}

func TestPausedEngineWritesNothingInPlace(t *testing.T) {
	r := newInPlaceRun(t, nil)
	r.e.PauseInPlace(true)
	if r.tryBegin() {
		t.Fatal("the log writes in place")
	}
	r.e.PauseInPlace(false)
	r.begin()
}
