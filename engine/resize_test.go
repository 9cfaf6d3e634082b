package engine

import (
	"errors"
	"testing"

	"millrace/engine/disk/simdisk"
	"millrace/engine/offline"
)

// TestCommitsGrowAtARestart: WAL files that were in use when the directory was opened with larger commits are too small for those.
func TestCommitsGrowAtARestart(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 1)
	o, l := e.o, logs[0]
	want := make(map[int64][]byte)
	fill := func(count, size int) {
		t.Helper()
		raw, h := testBatch(1, string(make([]byte, size)), 1)
		for appended, tries := 0, 0; appended < count; tries++ {
			r, err := l.Append(AppendRequest{Batch: raw, Header: h})
			switch {
			case err == nil:
				want[r.BaseOffset] = raw
				appended++
			case !errors.Is(err, ErrBusy):
				t.Fatal(err)
			case tries > 10_000:
				t.Fatalf("there is never room again: %s", e.describe())
			}
			e.Step()
			e.StepBackground()
		}
		for l.AckEnd() < l.AppendedEnd() {
			e.Step()
		}
	}
	open := func() {
		t.Helper()
		e = openAfterKill(t, e, o)
		l = e.Logs()[0]
		checkDense(t, l, want)
	}
	step()
	fill(50, 9000)
	o.CommitBytesMax, o.WALFileBytes = 64<<10, 256<<10
	open()
	for _, count := range []int{15, 50} {
		fill(count, 60_000)
		open()
	}
	e.Abandon()
}

// TestCommitsShrinkAtARestart: a commit may be larger than the whole ring that it is read back into.
func TestCommitsShrinkAtARestart(t *testing.T) {
	e, _, _ := smallDisk(t, 1<<40, 1)
	large, small := e.o, e.o
	large.CommitBytesMax, large.WALFileBytes, large.WALBytes = 256<<10, 1<<20, 16<<20
	small.RingBytes = int64(4 * small.CommitBytesMax)
	e = openAfterKill(t, e, large)
	l, want := e.Logs()[0], make(map[int64][]byte)
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	for range 20 {
		r, err := l.Append(AppendRequest{Batch: raw, Header: h})
		if err != nil {
			t.Fatal(err)
		}
		want[r.BaseOffset] = raw
	}
	for l.AckEnd() < l.AppendedEnd() {
		e.Step()
	}
	e = openAfterKill(t, e, small)
	checkDense(t, e.Logs()[0], want)
	e.Abandon()
}

// openAfterKill opens the directory of a process that was killed.
func openAfterKill(t *testing.T, e *Engine, o Options) *Engine {
	t.Helper()
	e.Abandon()
	o.FS.(*simdisk.Disk).Kill()
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	if r := e.Recovery(); len(r.Damage) > 0 {
		t.Fatal(r.Damage)
	}
	return e
}

// TestFilesTooSmallForTheCommitsOfTodayAreNotMissed: the newest of them may be where the WAL ended.
func TestFilesTooSmallForTheCommitsOfTodayAreNotMissed(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 1)
	defer func() { e.Abandon() }()
	e.o.WALFileBytes = 256 << 10 // the two that are there have 64 KiB
	s := e.shards[0]
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	for s.wal.Generation() < 5 || s.wal.Current().Size() > 64<<10 || logs[0].AckEnd() < logs[0].AppendedEnd() {
		if s.wal.Generation() < 5 || s.wal.Current().Size() > 64<<10 {
			if _, err := logs[0].Append(AppendRequest{Batch: raw, Header: h}); err != nil && !errors.Is(err, ErrBusy) {
				t.Fatal(err)
			}
		}
		step()
	}
	if _, err := s.checkpointer.round(^uint64(0)); err != nil {
		t.Fatal(err)
	}
	o := e.o
	o.CommitBytesMax = 64 << 10
	for range 2 {
		e.Abandon()
		o.FS.(*simdisk.Disk).Kill()
		if r, err := offline.Check(o.FS, o.Dir); err != nil || len(r.Problems) > 0 {
			t.Errorf("problems where there are none: %v %v", r.Problems, err)
		}
		var err error
		if e, err = Open(o); err != nil {
			t.Fatal(err)
		}
		if r := e.Recovery(); len(r.Damage) > 0 {
			t.Errorf("damage where there is none: %v", r.Damage)
		}
	}
}
