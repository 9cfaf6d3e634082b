package engine

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/offline"
	"millrace/internal/testkit/eventually"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/teardown"
)

const (
	erasedValue = "SECRET-VALUE"
	erasePart   = time.Minute // 1/eraseParts of the rig's EraseAfter
)

// erasureRig has a log that stays, and one whose records are to be erased.
type erasureRig struct {
	t    *testing.T
	disk *simdisk.Disk
	o    Options
	now  time.Time
	e    *Engine
	want map[int64][]byte // the batches of the log that stays
}

func newErasureRig(t *testing.T, seed uint64) *erasureRig {
	r := &erasureRig{t: t, disk: simdisk.New(seed), now: time.Unix(1_700_000_000, 0), want: make(map[int64][]byte)}
	r.o = byHand(t, r.disk)
	r.o.WALFileBytes, r.o.WALBytes, r.o.Keep.EraseAfter = 64<<10, int64(3+seed%3)*64<<10, eraseParts*erasePart
	r.o.Now = func() time.Time { return r.now }
	r.o.OnFailed = func(err error) {
		if !r.disk.PowerIsOut() {
			t.Error(err)
		}
	}
	r.e = must.Get(Open(r.o))
	teardown.Add(t, func() { r.e.Abandon() })
	mustCreate(t, r.e, "t", 2)
	return r
}

func (r *erasureRig) step() {
	r.e.Step()
	r.e.StepBackground()
}

// wait lets so many parts of EraseAfter pass, or fewer if the power goes out.
func (r *erasureRig) wait(parts int) {
	for i := 0; i < parts*30 && !r.disk.PowerIsOut(); i++ {
		r.now = r.now.Add(erasePart / 30)
		r.step()
		r.e.StepClock()
	}
}

func (r *erasureRig) append(log int, value string) {
	l, raw := r.e.Logs()[log], one(1, "key", value)
	for {
		res, err := l.Append(AppendRequest{Batch: raw, Header: must.Get(batch.ParseHeader(raw))})
		if r.step(); errors.Is(err, ErrBusy) {
			continue
		}
		must.OK(r.t, err)
		for l.AckEnd() <= res.LastOffset {
			r.step()
		}
		if log == 0 {
			r.want[res.BaseOffset] = raw
		}
		return
	}
}

// writeAndRemove puts the value into the WAL so many times, and into the checkpoint, and then removes it in a way that asks for no purge.
func (r *erasureRig) writeAndRemove(times int) {
	for range times {
		r.append(0, "stays")
		r.append(1, erasedValue)
	}
	must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
	must.OK(r.t, r.e.Logs()[1].Truncate(0, 0))
	r.e.Logs()[1].askForCheckpoint()
	r.append(0, "is only in the WAL")
	if found := strings.Join(r.found(r.o.Dir), " "); !strings.Contains(found, "wal-") || !strings.Contains(found, "checkpoint") {
		r.t.Fatalf("the value is in %q: this tests nothing", found)
	}
}

// found returns the files below a folder that have the value.
func (r *erasureRig) found(dir string) (paths []string) {
	for _, name := range must.Get(r.disk.ReadDir(dir)) {
		if path := filepath.Join(dir, name); must.Get(r.disk.Stat(path)).IsDir {
			paths = append(paths, r.found(path)...)
		} else if bytes.Contains(must.Get(disk.ReadFile(r.disk, path, 1<<30)), []byte(erasedValue)) {
			paths = append(paths, path)
		}
	}
	return paths
}

// crash cuts the power, and requires that the directory is whole.
func (r *erasureRig) crash() {
	r.t.Helper()
	r.disk.CutAfter(0, nil)
	r.disk.Crash(r.disk.RandomPolicy())
	r.e.Abandon()
	if checked := must.Get(offline.Check(r.disk, r.o.Dir)); len(checked.Problems) > 0 {
		r.t.Fatalf("check: %v", checked.Problems)
	}
	r.e = must.Get(Open(r.o))
	if l := r.e.Logs()[0]; len(r.e.Recovery().Damage) > 0 || l.AppendedEnd() != int64(len(r.want)) {
		r.t.Fatalf("%d of %d records, damage: %v", l.AppendedEnd(), len(r.want), r.e.Recovery().Damage)
	}
	checkDense(r.t, r.e.Logs()[0], r.want)
}

func (r *erasureRig) requireErased() {
	r.t.Helper()
	if found := r.found(r.o.Dir); len(found) > 0 {
		r.t.Fatalf("the value is still in %v", found)
	}
}

func TestAQuietShardErasesInTimeAndThenRests(t *testing.T) {
	for seed, times := range []int{1, 9, 25} {
		r := newErasureRig(t, uint64(seed))
		r.writeAndRemove(times)
		r.wait(eraseParts)
		r.requireErased()
		r.wait(2 * eraseParts) // the checkpoint of the erasure's own round
		before := r.disk.EffectHash()
		if r.wait(3 * eraseParts); r.disk.EffectHash() != before {
			t.Error("a shard with nothing to erase has written")
		}
		r.crash()
	}
}

func TestRestartsNeitherPutErasureOffNorHastenIt(t *testing.T) {
	r := newErasureRig(t, 1)
	r.writeAndRemove(9)
	r.e.ApplyRetention()
	for i := range eraseParts / 2 {
		if r.crash(); i == 5 && len(r.found(r.o.Dir)) == 0 {
			t.Error("the WAL was erased before it was due")
		}
		r.wait(2)
		r.e.ApplyRetention()
	}
	r.requireErased()
}

func TestAWALOfUnknownAgeIsErasedSoon(t *testing.T) {
	r := newErasureRig(t, 1)
	r.writeAndRemove(9)
	r.crash()
	r.wait(2)
	r.requireErased()
}

// TestABusyShardErasesWhatCommitsLeaveOut: larger commits do not reach the ends of the files, where small ones have left the value.
func TestABusyShardErasesWhatCommitsLeaveOut(t *testing.T) {
	r := newErasureRig(t, 2)
	r.writeAndRemove(40)
	for i := range eraseParts * 20 {
		if r.append(0, strings.Repeat("x", 11_000)); i == 100 && !slices.ContainsFunc(r.found(r.o.Dir), func(p string) bool { return strings.Contains(p, "wal-") }) {
			t.Fatal("commits have overwritten the value: this tests nothing")
		}
		r.now = r.now.Add(erasePart / 20)
	}
	r.requireErased()
	r.crash()
}

func TestACrashAtEachStepOfErasure(t *testing.T) {
	for seed := range uint64(3) {
		for op, cut := uint64(1), true; cut && !t.Failed(); op++ {
			t.Run(fmt.Sprintf("%d/%d", seed, op), func(t *testing.T) {
				r := newErasureRig(t, op*3+seed)
				r.writeAndRemove(9)
				if r.e.ApplyRetention(); seed == 1 {
					r.crash() // then no file is current, and all of them are due
				}
				r.now = r.now.Add(eraseMoveParts*erasePart - time.Second)
				r.disk.CutAfter(op, nil)
				r.wait(1)
				cut = r.disk.PowerIsOut()
				if !cut && op < 10 {
					t.Fatalf("the erasure takes only %d steps", op)
				}
				r.crash()
				r.wait(2)
				r.requireErased()
				r.append(0, "after the erasure")
				r.crash()
			})
		}
	}
}

// TestWALFilesOnBtrfsAreOverwrittenInPlace includes files that were made without that attribute.
func TestWALFilesOnBtrfsAreOverwrittenInPlace(t *testing.T) {
	dir, image := t.TempDir(), filepath.Join(t.TempDir(), "image")
	for _, command := range [][]string{{"truncate", "-s", "200M", image}, {"mkfs.btrfs", "-q", image}, {"mount", "-o", "loop", image, dir}} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Skipf("no btrfs can be mounted: %v: %s", err, out)
		}
	}
	t.Cleanup(func() { must.OK(t, exec.Command("umount", dir).Run()) })
	o := testOptions(t)
	o.Dir = filepath.Join(dir, "data")
	walFiles := func() []string { return must.Get(filepath.Glob(filepath.Join(o.Dir, "shard-000", "wal-*[0-9]"))) }
	inPlace := func() bool {
		return !slices.ContainsFunc(walFiles(), func(path string) bool {
			f, err := disk.OS().OpenFile(path, os.O_RDONLY, 0)
			if err != nil {
				return true
			}
			defer func() { _ = f.Close() }()
			return disk.CopiesOnWrite(f)
		})
	}
	e := mustOpen(t, o)
	raw, h := testBatch(1, "stays", 1)
	appendOne(t, mustCreate(t, e, "t", 1)[0], raw, h)
	if mustClose(t, e); !inPlace() {
		t.Fatal("new files are copied on write")
	}
	for _, path := range walFiles() {
		must.OK(t, disk.WriteFileAtomic(disk.OS(), path, must.Get(os.ReadFile(path))))
	}
	if inPlace() {
		t.Fatal("the copies have the attribute: this tests nothing")
	}
	o.Keep.EraseAfter = time.Second
	e = mustOpen(t, o)
	eventually.True(t, "the old files are replaced", inPlace)
	checkDense(t, e.Logs()[0], map[int64][]byte{0: raw})
	mustClose(t, e)
}
