package engine

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/disk/simdisk"
	"millrace/engine/internal/compact"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
)

// TestBackgroundWorkLeavesIdleLogsAlone holds the lock of an idle log, so that any work that visits the log stops.
func TestBackgroundWorkLeavesIdleLogsAlone(t *testing.T) {
	o := byHand(t, simdisk.New(1))
	o.growth.bytesFew = 1
	e := must.Get(Open(o))
	defer e.Abandon()
	logs := mustCreate(t, e, "t", 2)
	busy, idle, w := logs[0], logs[1], e.shards[0].checkpointer
	idle.SetConfig(LogConfig{Compact: true})
	e.noteUnflushed()
	rounds := w.rounds.Load()

	idle.mu.Lock()
	defer idle.mu.Unlock()
	var done atomic.Bool
	go func() {
		defer done.Store(true)
		e.StepBackground()
		if err := e.DropLogs([]*Log{busy}); err != nil {
			t.Error(err)
		}
		e.StepBackground()
		e.Compact()
		e.unmoved()
	}()
	eventually.True(t, "the work ends without the idle log", done.Load)
	if w.rounds.Load() == rounds || e.logByID(busy.id) != nil {
		t.Error("no round has covered the dropped log")
	}
}

func TestANewLogDoesNotMakeTheFileOfUnflushedLogsDue(t *testing.T) {
	e, _ := openByHand(t)
	mustCreate(t, e, "first", 1)
	e.noteUnflushed()
	must.Get(e.CreateLogs([]LogSpec{{Topic: "second", Partition: 1}}))
	if e.unflushed.due.Load() {
		t.Error("housekeeping will visit all logs")
	}
}

func TestAForgottenLogGetsNoFurtherEntry(t *testing.T) {
	e, _ := openByHand(t)
	l, s := mustCreate(t, e, "t", 1)[0], e.shards[0]
	must.OK(t, e.DropLogs([]*Log{l}))
	must.Get(s.checkpointer.round(^uint64(0)))
	before := s.stats.checkpointBytes.Load()
	l.askForCheckpoint() // as a compaction that ends late
	must.Get(s.checkpointer.round(^uint64(0)))
	if wrote, left := s.stats.checkpointBytes.Load()-before, len(s.checkpointer.dirty.due); wrote > 0 || left > 0 {
		t.Errorf("the round has written %d bytes, and %d logs are still due", wrote, left)
	}
}

func TestDirtyLogsAgreeWithAScan(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var d dirtyLogs
	logs := make([]*Log, 40)
	for i := range logs {
		logs[i] = &Log{id: uint64(i)}
	}
	for range 2000 {
		if l, lsn := logs[rng.IntN(len(logs))], 1+rng.Uint64N(100); l.dirtyLSN == 0 {
			l.dirtyLSN = lsn
			d.add(l)
		} else {
			d.set(l, lsn*rng.Uint64N(2))
		}
		if rng.IntN(3) > 0 {
			continue // arrivals gather
		}
		limit, n := rng.Uint64N(100), rng.IntN(len(logs))
		want := slices.DeleteFunc(slices.Clone(logs), func(l *Log) bool { return l.dirtyLSN == 0 || l.dirtyLSN > limit })
		oldest := limit
		for _, l := range want {
			oldest = min(oldest, l.dirtyLSN)
		}
		if !slices.Equal(d.toCover(limit), want) || d.moreThan(n, limit) != (len(want) > n) || d.oldest(limit) != oldest {
			t.Fatalf("up to LSN %d: %d logs from %d on, want %d from %d on", limit, len(d.toCover(limit)), d.oldest(limit), len(want), oldest)
		}
	}
}

// dueLogs returns an engine with so many compacted logs, each of which has two records of one key in a sealed segment.
func dueLogs(t *testing.T, n int) (*Engine, []*Log) {
	e, _ := openByHand(t)
	logs, w := mustCreate(t, e, "t", n), e.shards[0].checkpointer
	for _, l := range logs {
		l.SetConfig(LogConfig{Compact: true, RetentionBytes: -1, RetentionMillis: -1})
		for range 2 {
			raw := one(0, "k", "v")
			must.Get(l.Append(AppendRequest{Batch: raw, Header: must.Get(batch.ParseHeader(raw))}))
		}
		for l.AckEnd() < l.AppendedEnd() {
			e.stepAll()
		}
		must.OK(t, l.s.moves.mover.moveLog(l))
		must.OK(t, l.s.moves.mover.out.Seal(l.stable))
	}
	must.Get(w.round(^uint64(0)))
	return e, logs
}

func TestOneSearchServesAllLogsThatAreDue(t *testing.T) {
	e, logs := dueLogs(t, 50)
	o, searches := e.cleanerOptions(), 0
	o.Logs = func() []compact.Log {
		searches++
		return e.compactedLogs()
	}
	e.cleaner = compact.New(o)
	e.Compact()
	for _, l := range logs {
		if got := e.cleaner.CleanUpTo(&l.clean).Offset; got != 2 {
			t.Fatalf("%s is clean up to %d", l, got)
		}
	}
	if searches != 2 {
		t.Errorf("%d searches, want one that finds the logs and one that finds none", searches)
	}
}

func TestALogInTheQueueFollowsItsNewPolicy(t *testing.T) {
	e, logs := dueLogs(t, 2)
	w, size := e.cleaner.NewWorker(nil), logs[1].SizeBytes()
	w.Step()
	logs[1].SetConfig(LogConfig{Delete: true})
	if w.Step() || logs[1].SizeBytes() != size {
		t.Error("a log was compacted after its cleanup.policy had become delete")
	}
}

func TestSearchesDoNotCopyTheListOfSegments(t *testing.T) {
	const segments = 200
	s := newCompactionSim(t, 1)
	for i := range int64(segments) {
		s.put(one(i, "k", "v"), txnNone)
		s.flush()
		must.OK(t, s.l.s.moves.mover.moveLog(s.l))
		s.seal()
	}
	s.evict()
	s.l.SetConfig(LogConfig{Delete: true, RetentionBytes: -1, RetentionMillis: -1})
	for name, search := range map[string]func(){
		"by time":   func() { _, _, _, _, _ = s.l.OffsetForTimestamp(segments) },
		"newest":    func() { s.l.maxTimestamp(s.l.oldestHeld()) },
		"retention": func() { _ = s.l.applyRetention(s.clock.UnixMilli(), true, true) },
	} {
		least := ^uint64(0)
		for range 10 { // other goroutines may allocate too
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			search()
			runtime.ReadMemStats(&after)
			least = min(least, after.TotalAlloc-before.TotalAlloc)
		}
		if least >= 8*segments {
			t.Errorf("%s: %d bytes were allocated for %d segments", name, least, segments)
		}
	}
}
