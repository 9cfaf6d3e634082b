package engine

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
)

// TestOpeningReadsNoSegment: how long it takes depends on the WAL, and not on all that was ever written.
func TestOpeningReadsNoSegment(t *testing.T) {
	sim := simdisk.New(1)
	o := byHand(t, sim)
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	l := mustCreate(t, e, "t", 1)[0]
	l.SetConfig(LogConfig{SegmentBytes: 64 << 10})
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	want := make(map[int64][]byte)
	for i := range int64(30) {
		appendOne(t, l, raw, h)
		want[i] = raw
		for e.Step() {
		}
		e.StepBackground()
		if i == 20 {
			if _, err := e.shards[0].checkpointer.round(^uint64(0)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if n := len(l.Segments()); n < 3 {
		t.Fatalf("%d segments: this tests nothing", n)
	}
	e.Abandon()
	sim.Crash(simdisk.LoseAll())
	sim.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Read && strings.HasPrefix(op.Path, o.path(format.LogsName)) {
			t.Errorf("read %v", op)
		}
		return simdisk.Fault{}
	})
	if e, err = Open(o); err != nil {
		t.Fatal(err)
	}
	defer e.Abandon()
	sim.SetFaults(nil)
	checkDense(t, e.Logs()[0], want)
}

// TestFailedOpeningHoldsNoFiles: who opens the directory again in the same process need not wait for locks.
func TestFailedOpeningHoldsNoFiles(t *testing.T) {
	d := newCheckDir(t, false)
	d.quietly()
	path := d.path("shard-000", "wal-000099")
	if err := os.WriteFile(path, make([]byte, 5000), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(d.o); err == nil || !strings.Contains(err.Error(), "wal-000099") {
		t.Fatalf("opened with a WAL file of impossible size: %v", err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	e := mustOpen(t, d.o)
	if waited := time.Since(began); waited > format.LockPatience/2 {
		t.Errorf("waited %v for the files of the failed opening", waited)
	}
	mustClose(t, e)
}

// TestOpeningWaitsForTheLastWritesOfAPredecessor: a killed process may leave a write in the kernel that still holds the lock of its WAL file.
// What is read before it has landed could change afterwards.
func TestOpeningWaitsForTheLastWritesOfAPredecessor(t *testing.T) {
	o := testOptions(t)
	mustClose(t, mustOpen(t, o))
	files, err := filepath.Glob(filepath.Join(o.Dir, "shard-000/wal-*"))
	if err != nil || len(files) == 0 {
		t.Fatal(files, err)
	}
	f, err := os.Open(files[len(files)-1])
	if err != nil {
		t.Fatal(err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	var landed atomic.Bool
	time.AfterFunc(100*time.Millisecond, func() {
		landed.Store(true)
		_ = f.Close()
	})
	e := mustOpen(t, o)
	if !landed.Load() {
		t.Error("opened while a write was under way")
	}
	mustClose(t, e)
}
