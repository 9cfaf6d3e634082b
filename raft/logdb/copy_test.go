package logdb

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/testseed"
)

const copyPath, sealPath = "/raft/log/" + copyName, "/raft/log/" + sealName

// withEntries returns the disk of a killed store with three entries.
func withEntries(t *testing.T) *simdisk.Disk {
	d := simdisk.New(1)
	db := mustOpen(t, testOptions(d))
	for i := uint64(1); i <= 3; i++ {
		must.OK(t, save(db, 1, i-1, testEntry(i, 1, 3000)))
	}
	d.Kill()
	return d
}

func TestJournalAndCopyRestoreEachOther(t *testing.T) {
	for _, path := range []string{journalPath, copyPath} {
		for _, how := range []string{"flip", "zero", "cut", "eio", "remove"} {
			d := withEntries(t)
			file := must.Get(d.OpenFile(path, os.O_WRONLY, 0))
			switch b := framesOf(t, d, path); how {
			case "flip":
				must.OK(t, d.Rot(path, int64(bytes.LastIndexByte(b, 'x')), 1))
			case "zero":
				must.Get(file.WriteAt(make([]byte, 4096), 0))
			case "cut":
				must.OK(t, file.Truncate(int64(len(b)/2)))
			case "eio":
				d.SetFaults(func(op simdisk.Op) (f simdisk.Fault) {
					if op.Kind == simdisk.Read && op.Path == path {
						f.Err = syscall.EIO
					}
					return f
				})
			case "remove":
				must.OK(t, d.Remove(path))
			}
			reported := Restorable(testOptions(d)) != nil || path == copyPath && how == "remove"
			last := lastIndexOf(t, mustOpen(t, testOptions(d)))
			d.SetFaults(nil)
			if left := Restorable(testOptions(d)); !reported || last != 3 || left != nil {
				t.Errorf("%s of %s: reported %t, last index %d, afterwards %v", how, path, reported, last, left)
			}
		}
	}
}

func TestCopyHasAllThatWasAcknowledged(t *testing.T) {
	t.Parallel()
	for seed := range testseed.Range(t, 100) {
		d, rng := simdisk.New(seed), rand.New(rand.NewPCG(seed, 4))
		o, l := crashOptions(d, seed), newLedger()
		for life := range 6 {
			d.CutAfter(1+rng.Uint64N(200), nil)
			if err := live(d, o, l, rng); err != nil {
				t.Fatalf("seed %d, life %d: %v", seed, life, err)
			}
			d.Crash(d.RandomPolicy())
			if damage := Restorable(o); damage != nil && life == 0 {
				t.Fatalf("seed %d: a power cut looks like damage: %v", seed, damage)
			}
			if _, err := d.Stat(copyPath); err == nil && isSealed(&o) {
				if err := d.Remove(journalPath); !errors.Is(err, fs.ErrNotExist) {
					must.OK(t, errors.Join(err, d.SyncDir(o.Dir)))
				}
			}
		}
	}
}

// opensAfterOldRelease damages a journal that a version without copies has opened: that renames its temporary file to the journal.
func opensAfterOldRelease(t *testing.T, d *simdisk.Disk) bool {
	must.OK(t, disk.WriteFileAtomic(d, journalPath, fileBytes(t, d)))
	must.OK(t, d.Rot(journalPath, 20, 1))
	_, err := Open(testOptions(d))
	return !errors.Is(err, ErrDamaged)
}

func TestCopyThatAnOldReleaseHasLeftIsNotUsed(t *testing.T) {
	if opensAfterOldRelease(t, withEntries(t)) {
		t.Error("the store opens")
	}
}

func TestCopyWithoutSpaceIsDeletedAndComesBack(t *testing.T) {
	d := simdisk.New(1)
	db := mustOpen(t, testOptions(d))
	d.SetFaults(func(op simdisk.Op) (f simdisk.Fault) {
		if op.Kind == simdisk.Write && (op.Path == copyPath || op.Path == copyPath+".new") {
			f.Err = syscall.ENOSPC
		}
		return f
	})
	must.OK(t, save(db, 1, 0, testEntry(1, 1, 20)))
	if _, err := d.Stat(copyPath); err == nil {
		t.Fatal("a copy without the entry stays")
	}
	d.SetFaults(nil)
	for i := uint64(2); i <= copyRetryFrames+1; i++ {
		must.OK(t, save(db, 1, 0, testEntry(i, 1, 20)))
	}
	must.OK(t, d.Remove(journalPath))
	if last := lastIndexOf(t, reopen(t, db, true)); last != copyRetryFrames+1 {
		t.Errorf("the copy ends at index %d", last)
	}
}

// TestAnAppendWaitsForTheDiskOnce: on a slow disk, further round trips make a voter miss the election timeout.
func TestAnAppendWaitsForTheDiskOnce(t *testing.T) {
	d := simdisk.New(1)
	flushes := meetingFS{FS: d, meet: make(chan struct{}), armed: new(atomic.Bool)}
	db := mustOpen(t, testOptions(flushes))
	flushes.armed.Store(true)
	const frames = 200
	extended := 0
	for i := uint64(1); i <= frames; i++ {
		before := must.Get(d.Stat(journalPath)).Size
		must.OK(t, save(db, 1, 0, testEntry(i, 1, 20)))
		if must.Get(d.Stat(journalPath)).Size != before {
			extended++
		}
	}
	if want := frames * blockSize / aheadBytes; extended != want {
		t.Errorf("%d of %d frames have extended the file, and not %d", extended, frames, want)
	}
}

// meetingFS lets a flush end only together with another one, once it is armed.
type meetingFS struct {
	disk.FS
	meet  chan struct{}
	armed *atomic.Bool
}

type meetingFile struct {
	disk.File
	fs meetingFS
}

func (m meetingFS) OpenFile(path string, flag int, perm fs.FileMode) (disk.File, error) {
	f, err := m.FS.OpenFile(path, flag, perm)
	if err != nil {
		return nil, err
	}
	return meetingFile{f, m}, nil
}

func (f meetingFile) Fdatasync() error {
	if f.fs.armed.Load() {
		select {
		case f.fs.meet <- struct{}{}:
		case <-f.fs.meet:
		case <-time.After(time.Minute):
			panic("the journal and its copy are flushed one after the other")
		}
	}
	return f.File.Fdatasync()
}
