package checkpoint

import (
	"sync/atomic"
	"testing"
	"time"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/internal/window"
	"millrace/internal/testkit/must"
)

// rig is a checkpoint on a simulated disk. The test plays its shard.
type rig struct {
	*File
	t        *testing.T
	disk     *simdisk.Disk
	counters Counters
	folders  map[uint64]bool
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, disk: simdisk.New(1), folders: map[uint64]bool{}}
	r.File = New(Options{
		FS: r.disk, DataDir: "/data", Meta: &format.Meta{}, FrameBytes: format.FrameBytesTarget,
		SyncDir: r.disk.SyncDir, Warn: t.Logf, Written: new(atomic.Uint64),
		Counters:       func() Counters { return r.counters },
		FoldersLeft:    func() (map[uint64]bool, error) { return r.folders, nil },
		WALBeginsAfter: func(uint64) (bool, error) { return false, nil },
		DiskFull:       func() bool { return false },
		ReserveBytes:   func() int64 { return 0 },
		BorrowSpare:    func(f func() error) error { return f() },
		CheckLinked:    func(disk.File) error { return nil },
		Now:            func() time.Time { return time.UnixMilli(1000) },
		OnWindow:       func(window.ID) {},
		OnLoad:         func(int64) {},
	})
	must.OK(t, disk.MkdirAllDurable(r.disk, r.o.dir(), disk.DirPerm))
	if r.crash(); r.Exists() {
		t.Fatal("an empty folder has a checkpoint")
	}
	must.OK(t, r.Rewrite())
	return r
}

// crash cuts the power and loads the checkpoint again.
func (r *rig) crash() (map[uint64][]byte, format.FrameHead) {
	r.disk.Crash(r.disk.RandomPolicy())
	r.File = New(*r.o)
	entries, head, err := r.Load()
	must.OK(r.t, err)
	return entries, head
}

func (r *rig) store(e format.LogEntry) {
	var f Frame
	e.Topic = "t"
	f.Add(&e)
	must.OK(r.t, r.Append(&f))
}

func TestTheNewestEntrySurvivesACrashAndRot(t *testing.T) {
	for _, rots := range []bool{false, true} {
		r := newRig(t)
		r.store(format.LogEntry{LogID: 1, Seq: 1})
		r.store(format.LogEntry{LogID: 1, Seq: 2})
		must.OK(t, r.Advance(7))
		if rots {
			must.OK(t, r.disk.Rot(r.Path(), r.at[1].pos+8, 1))
			must.OK(t, r.Rewrite())
		}
		entries, _ := r.crash()
		if e := must.Get(format.DecodeLogEntry(entries[1])); e.Seq != 2 || r.ReplayLSN() != 7 {
			t.Errorf("rot %v: record %d and replay LSN %d, want 2 and 7", rots, e.Seq, r.ReplayLSN())
		}
	}
}

func TestCountersDoNotFallAtAnOpening(t *testing.T) {
	r := newRig(t)
	r.counters = Counters{NextLogID: 3, DurableLSN: 4, Generation: 5}
	must.OK(t, r.Advance(1))
	r.counters = Counters{} // a new process knows nothing before it has read the WAL
	r.crash()
	if _, h := r.crash(); h.NextLogID != 3 || h.LSNFloor != 4 || h.Generation != 5 {
		t.Errorf("the head is %+v", h)
	}
}

func TestADroppedLogStaysWhileItsFolderOrItsRecordsDo(t *testing.T) {
	for _, c := range []struct {
		replay        uint64
		folder, stays bool
	}{{5, false, true}, {6, true, true}, {6, false, false}} {
		r := newRig(t)
		r.folders[1] = c.folder
		r.store(format.LogEntry{LogID: 1, Seq: 2, Dropped: true, DropLSN: 5})
		must.OK(t, r.Advance(c.replay))
		must.OK(t, r.Rewrite())
		if dropped, ok := r.Lookup(1); dropped != c.stays || ok != c.stays {
			t.Errorf("%+v: dropped %v, has an entry %v", c, dropped, ok)
		}
	}
}
