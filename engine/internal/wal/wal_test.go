package wal

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/window"
	"millrace/internal/testkit/must"
)

const (
	testCommit = 2 * format.BlockSize
	testFile   = 8 * format.BlockSize
	testUsable = 5 * format.BlockSize // without the headers, and the block that a commit may leave empty
)

// newWAL returns a WAL with n free files on a simulated disk.
func newWAL(t *testing.T, n int) (*List, *Folder) {
	sim, salts := simdisk.New(1), byte(0)
	must.OK(t, disk.MkdirAllDurable(sim, "/wal", disk.DirPerm))
	d := NewFolder(Options{
		FS: sim, Dir: "/wal", SyncDir: sim.SyncDir, Warn: t.Errorf, OnWindow: func(window.ID) {},
		OpenDirect: func(path string, flag int) (disk.File, error) { return sim.OpenFile(path, flag, disk.FilePerm) },
		WriteZeros: func(f disk.File, from, to int64, _ gate.Class) error {
			must.Get(f.WriteAt(make([]byte, to-from), from))
			return f.Fdatasync()
		},
	})
	l := NewList(Identity{}, testCommit, func(b []byte) { salts++; b[0] = salts })
	for range n {
		l.AddFree(must.Get(d.Create(testFile)))
	}
	return &l, d
}

// begin begins a free file, and writes its headers and one block of ones.
func begin(l *List, lsn uint64) *File {
	l.Begin(nil, lsn, int64(time.Second))
	w := l.Current()
	header := w.TakeHeader()
	must.Get(w.Disk().WriteAt(header, 0))
	must.Get(w.Disk().WriteAt(header, w.End()))
	must.Get(w.Disk().WriteAt(bytes.Repeat([]byte{1}, format.BlockSize), w.Place(format.BlockSize)))
	return w
}

func TestBatchesLeaveOneFileToOtherRecords(t *testing.T) {
	l, _ := newWAL(t, 3)
	for isAppend, room := range map[bool]int64{true: 2 * testUsable, false: 3 * testUsable} {
		if !l.Admits(room, isAppend) || l.Admits(room+1, isAppend) {
			t.Errorf("batches %v: the room is not %d bytes", isAppend, room)
		}
	}
}

func TestPledgedRoomIsNotGivenAway(t *testing.T) {
	l, _ := newWAL(t, 3)
	if l.TakeUnneeded(2*testUsable+1) != nil {
		t.Error("a file is taken from admitted commits")
	}
	if l.TakeUnneeded(2*testUsable) == nil || l.TakeUnneeded(0) != nil {
		t.Errorf("%d files are left, want %d", len(l.Free()), FilesReady)
	}
	l, _ = newWAL(t, 3)
	begin(l, 1)
	if l.SetEnding(true); !l.Takes(testCommit, testUsable) || l.Takes(testCommit, 0) {
		t.Error("a file must end early exactly if the pledged commits have room elsewhere")
	}
	if begin(l, 2); l.ending {
		t.Error("the next file ends early too")
	}
}

func TestOnlyCoveredAndSoundFilesAreUsedAgain(t *testing.T) {
	l, _ := newWAL(t, 4)
	plain, held, damaged, kept := begin(l, 1), begin(l, 11), begin(l, 21), NewKept(nil, "", testFile, new(int))
	held.SetHeld(true)
	damaged.MarkDamaged()
	l.Begin(kept, 31, 0)
	begin(l, 41)
	if freed, _, _ := l.Recycle(10); freed != 0 {
		t.Fatal("a file is free although replay begins with its last commit")
	}
	freed, obsolete, retired := l.Recycle(41)
	if freed != 1 || !slices.Equal(obsolete, []*File{held}) || !slices.Equal(retired, []*File{kept}) || !slices.Equal(l.TakeDamaged(), []*File{damaged}) {
		t.Fatalf("%d files are free, %d obsolete and %d retired", freed, len(obsolete), len(retired))
	}
	if salt := *plain.Salt(); begin(l, 51) != plain || plain.Generation() != 6 || *plain.Salt() == salt {
		t.Error("the next use of a file must have a new generation and a new salt")
	}
}

func TestOpenFindsTheLastUseOfItsOwnFiles(t *testing.T) {
	l, d := newWAL(t, 1)
	used := begin(l, 7)
	l.Close()
	other := NewFolder(d.o)
	other.o.ID.Shard++
	if _, err := other.Open(used.Name()); err == nil {
		t.Fatal("another shard opens the file")
	}
	d = NewFolder(d.o)
	if w := must.Get(d.Open(used.Name())); w.Generation() != 1 || w.FirstLSN() != 7 || *w.Salt() != *used.Salt() {
		t.Errorf("generation %d from commit %d, salt %v", w.Generation(), w.FirstLSN(), w.Salt())
	}
	if must.Get(d.Create(testFile)).Name() == used.Name() {
		t.Error("a new file has replaced the old one")
	}
}

func TestErasureWaitsForADurableCommitInTheNextFile(t *testing.T) {
	l, d := newWAL(t, 4)
	old, due := begin(l, 1), func(since int64) bool { return since != 0 }
	begin(l, 2)
	if p := l.PlanErasure(Progress{DurableLSN: 1}, due); p != (Plan{FreeTo: 1}) {
		t.Fatalf("the plan for a full file is %+v", p)
	}
	if l.Recycle(2); l.PlanErasure(Progress{DurableLSN: 1}, due).File != nil {
		t.Fatal("the file with the end of the WAL is erased")
	}
	if l.PlanErasure(Progress{DurableLSN: 2}, due).File != old || !must.Get(d.Erase(old, true)) {
		t.Fatal("the free file is not erased")
	}
	if !bytes.Equal(must.Get(disk.ReadFile(d.o.FS, d.path(old.Name()), 2*testFile)), make([]byte, testFile)) {
		t.Error("bytes are left")
	}
}
