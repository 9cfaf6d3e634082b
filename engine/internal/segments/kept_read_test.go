package segments

import (
	"errors"
	"math"
	"os"
	"slices"
	"syscall"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/testkit/must"
)

func (r *rig) read(list int, offset int64, maxBytes int) ([]Span, Result) {
	r.t.Helper()
	spans, found, err := r.lists[list].Read(&Request{Offset: offset, UpTo: math.MaxInt64, MaxBytes: maxBytes, MayBlock: true}, math.MaxInt64, nil)
	must.OK(r.t, err)
	return spans, found
}

func TestAReadEndsBeforeABatchThatDiffersFromItsStub(t *testing.T) {
	memory := newMemory(slabBytesMax, 0, nil)
	r := newRig(t, 2, func(o *Options) { o.Memory = memory })
	r.keep(8, 16<<10)
	var third format.KeptPlace
	must.OK(t, r.lists[0].Active().EachStub(func(item *format.Item) {
		if item.BaseOffset == 2 {
			third = item.Kept
		}
	}))
	f := must.Get(os.OpenFile(r.kept.Path(third.File), os.O_WRONLY, 0))
	must.Get(f.WriteAt([]byte{9}, third.Pos+7))
	must.OK(t, f.Close())
	spans, found := r.read(0, 0, 1<<20)
	r.wantBatches(spans, 0, 0, 2)
	_, _, err := r.lists[0].Read(&Request{Offset: found.NextOffset, UpTo: math.MaxInt64, MaxBytes: 1 << 20, MayBlock: true}, math.MaxInt64, nil)
	r.store.Close() // it waits for the loaders
	if _, damaged := errors.AsType[*format.CorruptionError](err); !damaged || memory.pinned.Load() != 0 {
		t.Errorf("the next read ends with %v, and %d bytes stay in use", err, memory.pinned.Load())
	}
}

func TestAFileThatIsShortenedIsDamage(t *testing.T) {
	r := newRig(t, 2, nil)
	r.keep(16, 20_000)
	must.OK(t, os.Truncate(r.kept.Path(1), 128<<10))
	spans, _ := r.read(0, 0, 1<<20)
	r.wantBatches(spans, 0, 0, 3)
	_, _, err := r.lists[0].Read(&Request{Offset: 4, UpTo: math.MaxInt64, MaxBytes: 1 << 20, MayBlock: true}, math.MaxInt64, nil)
	if _, damaged := errors.AsType[*format.CorruptionError](err); !damaged {
		t.Errorf("the read ends with %v", err)
	}
}

// drop deletes a list as a checkpoint does.
func (r *rig) drop(list int) {
	r.lists[list].Drop()
	f := r.store.NewFlush()
	must.OK(r.t, f.Add(r.lists[list], new(format.LogEntry)))
	f.Done()
}

// dead returns the dead ranges of the first kept file.
func (r *rig) dead() []disk.Range {
	return must.Get(r.pins.Needed(func() error { return nil })).Dead(1, must.Get(os.Stat(r.kept.Path(1))).Size())
}

// deadUnderAReader returns what is dead while a Reader has a segment of a log that is deleted, and afterwards.
func deadUnderAReader(t *testing.T) (during, after []disk.Range) {
	r := newRig(t, 2, nil)
	r.keep(8, 64<<10)
	reader := must.Get(r.lists[0].Active().Open())
	r.drop(0)
	during = r.dead()
	spans, _, _, err := reader.readStubs(nil, 0, &Request{UpTo: math.MaxInt64, MaxBytes: 1 << 20}, false)
	must.OK(t, err)
	reader.Close()
	r.wantBatches(spans, 0, 0, 4)
	return during, r.dead()
}

func TestBatchesStayWhileAReadHasThem(t *testing.T) {
	if during, after := deadUnderAReader(t); len(during) != 0 || len(after) != 4 {
		t.Errorf("dead during the read: %v, after it: %v", during, after)
	}
}

func TestHolesLeaveTheLiveBatchesAsTheyAre(t *testing.T) {
	r := newRig(t, 3, nil)
	r.keep(90, 20_000)
	r.drop(0)
	r.drop(1)
	path := r.kept.Path(1)
	before := must.Get(disk.OS().Stat(path))
	f := must.Get(disk.OS().OpenFile(path, os.O_RDWR, 0))
	defer f.Close()
	err := f.PunchHoles(r.dead(), func() {})
	if errors.Is(err, syscall.EOPNOTSUPP) {
		t.Skip("SKIPPED: the temporary folder is not on ext4 or XFS")
	}
	must.OK(t, errors.Join(err, f.Fdatasync()))
	if after := must.Get(disk.OS().Stat(path)); after.Size != before.Size || os.Getpagesize() == format.BlockSize && after.Taken() > before.Taken()/2 {
		t.Errorf("the file was %+v, and is %+v", before, after)
	}
	spans, _ := r.read(2, 0, 1<<20)
	r.wantBatches(spans, 2, 0, 30)
}

func TestASegmentWithUnreadableStubsKeepsAllItsFiles(t *testing.T) {
	r := newRig(t, 2, nil)
	r.keep(200, 8<<10)
	r.drop(1)
	if !slices.ContainsFunc(r.dead(), func(hole disk.Range) bool { return hole.To > hole.From }) {
		t.Fatal("nothing is dead")
	}
	must.OK(t, os.WriteFile(r.lists[0].Active().Path(), make([]byte, 2*format.BlockSize), 0o600))
	if dead := r.dead(); len(dead) > 0 {
		t.Errorf("%d ranges are dead", len(dead))
	}
}
