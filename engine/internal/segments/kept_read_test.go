package segments

import (
	"errors"
	"math"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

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

func TestShortRangesAreGatheredAndLongOnesAreNot(t *testing.T) {
	for name, c := range map[string]struct {
		lists, size, spans int
		gathered           bool
	}{
		"scattered short batches":    {4, 16 << 10, 1, true},
		"scattered long batches":     {4, 64 << 10, 8, false},
		"neighbouring short batches": {1, 16 << 10, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			memory := NewReadMemory(1<<20, 0)
			r := newRig(t, c.lists, func(o *Options) { o.Memory = memory })
			r.keep(8*c.lists, c.size)
			spans, _ := r.read(0, 0, 1<<20)
			if len(spans) != c.spans || spans[0].Budgeted != c.gathered || (spans[0].Mem != nil) != c.gathered {
				t.Errorf("%d spans, and the first is gathered: %v", len(spans), spans[0].Budgeted)
			}
			if r.wantBatches(spans, 0, 0, 8); memory.buffers.used.Load() != 0 {
				t.Errorf("%d bytes stay in use", memory.buffers.used.Load())
			}
		})
	}
}

func TestSlowConsumersHoldNoMoreThanTheBuffers(t *testing.T) {
	const limit = 1 << 20
	memory := NewReadMemory(limit, 0)
	r := newRig(t, 2, func(o *Options) { o.Memory = memory })
	r.keep(16, 16<<10)
	var held [][]Span
	bytes := 0
	for range 1000 {
		spans, _ := r.read(0, 0, 1<<20)
		for _, s := range spans {
			bytes += cap(s.Mem)
		}
		held = append(held, spans)
	}
	if bytes == 0 || bytes > limit || memory.buffers.used.Load() > limit {
		t.Errorf("the reads hold %d bytes, and %d are counted", bytes, memory.buffers.used.Load())
	}
	for _, spans := range held {
		r.wantBatches(spans, 0, 0, 8)
	}
	if memory.buffers.used.Load() != 0 {
		t.Errorf("%d bytes stay in use", memory.buffers.used.Load())
	}
}

func TestAGatheredReadEndsBeforeABatchThatDiffersFromItsStub(t *testing.T) {
	memory := NewReadMemory(1<<20, 0)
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
	if _, damaged := errors.AsType[*format.CorruptionError](err); !damaged || memory.buffers.used.Load() != 0 {
		t.Errorf("the next read ends with %v, and %d bytes stay in use", err, memory.buffers.used.Load())
	}
}

// readMapped reads all of a list that has most of its files, so that the read is dense.
func (r *rig) readMapped(offset int64) ([]Span, error) {
	r.kept.reads.dense(99, 1, []keptOpen{{number: 1}, {number: 2}, {number: 3}}, time.Now())
	spans, _, err := r.lists[0].Read(&Request{Offset: offset, UpTo: math.MaxInt64, MaxBytes: 1 << 20, MayBlock: true, MayMap: true}, math.MaxInt64, nil)
	return spans, err
}

// keepWhole is keep for a file that ends with a whole huge page.
func (r *rig) keepWhole(batches, size int) {
	r.keep(batches, size)
	must.OK(r.t, os.Truncate(r.kept.Path(r.files), disk.HugePage))
}

func TestMappedFilesStayWithinTheirLimit(t *testing.T) {
	memory := NewReadMemory(1<<20, 2*disk.HugePage)
	r := newRig(t, 2, func(o *Options) { o.Memory = memory })
	for range 3 {
		r.keepWhole(8, 16<<10)
	}
	spans := must.Get(r.readMapped(0))
	if len(spans) != 9 || !spans[7].Mapped || spans[8].Mapped || !spans[8].Budgeted {
		t.Fatalf("%d spans: two files should be mapped, and the third gathered", len(spans))
	}
	r.kept.Forget(1)
	r.drop(1)
	r.wantBatches(spans, 0, 0, 12)
	spans = must.Get(r.readMapped(8))
	if r.wantBatches(slices.Clone(spans), 0, 8, 4); !spans[0].Mapped {
		t.Error("the third file is not mapped when there is room")
	}
	if r.store.Close(); memory.mappings.bytes != 0 || r.lists[0].Active().users.Load() != 0 {
		t.Errorf("%d bytes stay mapped, and the segment has %d users", memory.mappings.bytes, r.lists[0].Active().users.Load())
	}
}

func TestAMappedFileThatIsShortenedIsDamage(t *testing.T) {
	r := newRig(t, 2, func(o *Options) { o.Memory = NewReadMemory(1<<20, 64<<20) })
	r.keepWhole(16, 20_000)
	r.wantBatches(must.Get(r.readMapped(0)), 0, 0, 8)
	must.OK(t, os.Truncate(r.kept.Path(1), 128<<10))
	r.wantBatches(must.Get(r.readMapped(0)), 0, 0, 3)
	_, err := r.readMapped(4)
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

// deadUnderAReader returns what is dead while a consumer has not yet been sent the batches of a log that is deleted, and afterwards.
func deadUnderAReader(t *testing.T) (during, after []disk.Range) {
	r := newRig(t, 2, nil)
	r.keep(8, 64<<10)
	spans, _ := r.read(0, 0, 1<<20)
	r.drop(0)
	during = r.dead()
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
