package engine

import (
	"bytes"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
)

// writeIn appends batches of a leader epoch to partition 0.
func (d *singleCopy) writeIn(epoch int32, batches int, prepare func(*batch.Builder)) {
	for range batches {
		b := batch.NewBuilder(d.log(0).AppendedEnd(), epoch)
		if prepare != nil {
			prepare(b)
		}
		b.Append(d.o.Now().UnixMilli(), nil, fmt.Appendf(nil, "<0/%d>%s", len(d.want[0]), strings.Repeat("v", 900)), nil)
		d.give(0, b.Build())
	}
}

// stopWithDamagedBatches moves all batches of partition 0 to its segments, kills the engine, and damages some of them there.
// It returns the file of the last damaged one.
func (d *singleCopy) stopWithDamagedBatches(numbers ...int) (path string) {
	must.Get(d.e.shards[0].checkpointer.round(^uint64(0)))
	must.OK(d.t, d.e.shards[0].checkpointer.file.Rewrite())
	segments := d.log(0).Segments()
	d.kill()
	for _, n := range numbers {
		b, at := d.want[0][n], -1
		for i := 0; at < 0; i++ {
			path = segments[i].Path
			at = bytes.Index(d.read(path), b)
		}
		d.harm("flip", path, int64(at+len(b)-2))
	}
	return path
}

// damageCheckpoint leaves no usable checkpoint, so that the repair rebuilds the entries.
func (d *singleCopy) damageCheckpoint() {
	d.openedByOldRelease()
	path, _ := d.checkpoint()
	d.harm("flip", path, format.CheckpointHeadBytes)
}

func TestRepairTakesDamagedBatchesFromTheWAL(t *testing.T) {
	t.Parallel()
	const firstOfEpoch, transactional, marker, idempotent = 3, 5, 6, 7
	for name, damaged := range map[string][]int{
		"the first batch": {0}, "the first of an epoch": {firstOfEpoch}, "a transactional batch": {transactional}, "a marker": {marker},
		"an idempotent batch": {idempotent}, "all of these": {0, firstOfEpoch, transactional, marker, idempotent},
	} {
		for _, rebuilt := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, rebuilt %t", name, rebuilt), func(t *testing.T) {
				d := newSingleCopy(t)
				d.overwriteWAL() // otherwise the WAL has the whole log, and no entry is rebuilt
				d.writeIn(0, 3, nil)
				d.writeIn(1, 2, nil)
				d.writeIn(1, 1, func(b *batch.Builder) { b.SetProducer(7, 1, 0); b.SetTransactional() })
				d.give(0, batch.BuildMarker(marker, 1, 7, 2, d.o.Now().UnixMilli(), batch.Abort, 3))
				d.writeIn(1, 1, func(b *batch.Builder) { b.SetProducer(8, 0, 0) })
				d.writeIn(1, 15, nil)
				if d.stopWithDamagedBatches(damaged...); rebuilt {
					d.damageCheckpoint()
				}
				plan := must.Get(offline.Repair(t.Context(), d.repairOptions(), false))
				actions := strings.Join(plan.Actions, "; ")
				losesOwn := slices.ContainsFunc(plan.Lost, func(l offline.LostRange) bool { return l.Partition == 0 && l.From < int64(len(d.want[0])) })
				if losesOwn || !strings.Contains(actions, "of t-0 again") || strings.Contains(actions, "rebuild the entry of t-0") != rebuilt {
					t.Errorf("the plan gives up %v: %s", plan.Lost, actions)
				}
				if gone := d.repair(); len(gone) > 0 {
					t.Errorf("%d batches are lost", len(gone))
				}
				l := d.log(0)
				if epoch, _ := l.epochs.Latest(); epoch.StartOffset != firstOfEpoch {
					t.Errorf("the newest epoch is %+v", epoch)
				}
				if aborted := l.aborted.Entries(); len(aborted) != 1 || aborted[0].FirstOffset != transactional || aborted[0].LastOffset != marker {
					t.Errorf("the aborted transactions are %+v", aborted)
				}
				if producers := l.producers.Len(); producers != 2 {
					t.Errorf("the log knows %d producers, want 2", producers)
				}
			})
		}
	}
}

// TestInterruptedRepairKeepsAndNamesTheSame damages meta, the checkpoint, an index and two batches, of which the WAL has the one that
// begins an epoch. The power fails at each operation of the repair in turn.
func TestInterruptedRepairKeepsAndNamesTheSame(t *testing.T) {
	t.Parallel()
	const lost, inWAL = 1, 3
	lossesOnlyNoted := 0
	for cut, done := uint64(1), false; !done; cut++ {
		d := newSingleCopy(t)
		d.writeIn(0, inWAL, nil)
		must.Get(d.e.shards[0].checkpointer.round(^uint64(0)))
		d.writeIn(1, 20, nil)
		segment := d.stopWithDamagedBatches(lost, inWAL)
		path, at := d.inWAL([]byte("<0/1>"))
		d.harm("flip", path, at)
		d.harm("flip", strings.TrimSuffix(segment, "log")+"index", 41)
		d.damageCheckpoint()
		d.harm("flip", d.o.path(format.MetaName), 20)

		o := d.repairOptions()
		o.KeepLosses = true
		d.disk.CutAfter(cut, nil)
		_, _ = offline.Repair(t.Context(), o, true) // the power cut fails it
		done = !d.disk.PowerIsOut()
		d.disk.CutAfter(0, nil)
		d.disk.Crash(d.disk.RandomPolicy())
		for _, accept := range []bool{false, true} {
			r := must.Get(offline.Repair(t.Context(), d.repairOptions(), accept))
			if len(r.Lost) != 1 || r.Lost[0].From != lost || r.Lost[0].To != lost+1 {
				t.Fatalf("cut at operation %d, accept %t: the repair names %v", cut, accept, r.Lost)
			}
			if len(r.Before.Problems) == 0 && r.Interrupted != "" {
				lossesOnlyNoted++
			}
		}
		if r := must.Get(offline.Repair(t.Context(), d.repairOptions(), true)); len(r.Lost) > 0 || r.Interrupted != "" {
			t.Fatalf("cut at operation %d: a repair after the end names %v", cut, r.Lost)
		}
		d.want[0] = slices.Delete(d.want[0], lost, lost+1)
		if err := d.opensWhole(); err != nil {
			t.Fatalf("cut at operation %d: %v", cut, err)
		}
	}
	if lossesOnlyNoted == 0 {
		t.Error("no interrupted run had removed all damage")
	}
}

// TestRebuiltLogHidesNoMissingSegment removes a segment's file between two others, which a gap of compaction would explain too.
func TestRebuiltLogHidesNoMissingSegment(t *testing.T) {
	t.Parallel()
	for _, inWAL := range []bool{true, false} {
		d := newSingleCopy(t)
		d.overwriteWAL()
		if d.write(0, 40, 900); !inWAL {
			d.overwriteWAL()
		}
		must.Get(d.e.shards[0].checkpointer.round(^uint64(0)))
		second := d.log(0).Segments()[1].Path
		d.stopWithDamagedBatches()
		d.damageCheckpoint()
		must.OK(t, d.disk.Remove(second))
		if gone := d.repair(); (len(gone) == 0) != inWAL {
			t.Errorf("in the WAL %t: %d batches are lost", inWAL, len(gone))
		}
	}
}

// TestTornCopyOfASegmentCostsNothing cuts the power while the repair flushes the new file of a damaged segment, which loses its second
// block. The next run rebuilds the entry from the files that it finds.
func TestTornCopyOfASegmentCostsNothing(t *testing.T) {
	t.Parallel()
	d := newSingleCopy(t)
	d.write(0, 40, 900)
	d.overwriteWAL()
	damaged := d.stopWithDamagedBatches(10)
	d.damageCheckpoint()
	torn := ""
	d.disk.SetFaults(func(op simdisk.Op) (fault simdisk.Fault) {
		if op.Kind == simdisk.Create && filepath.Dir(op.Path) == filepath.Dir(damaged) {
			torn = op.Path
		}
		if torn != "" && (op.Kind == simdisk.Rename || op.Kind == simdisk.SyncDir || op.Kind == simdisk.Remove) {
			fault.Err = syscall.EIO // the file stays under the name with which it was written
		}
		return fault
	})
	if _, err := offline.Repair(t.Context(), d.repairOptions(), true); err == nil {
		t.Fatal("the repair has written no segment")
	}
	d.disk.SetFaults(nil)
	d.disk.Crash(simdisk.KeepAll())
	d.harm("zero", torn, format.BlockSize)
	if gone := d.repair(); len(gone) != 1 {
		t.Errorf("%d batches are lost, want the damaged one", len(gone))
	}
}

// TestRepairDoesNotNameWhatAnInterruptedRunOnlyPlanned interrupts the truncation of a replica before its first change. The operator
// then decides that the replica is the only copy.
func TestRepairDoesNotNameWhatAnInterruptedRunOnlyPlanned(t *testing.T) {
	t.Parallel()
	for cut := uint64(1); ; cut++ {
		d, _ := damagedWAL(t, "flip")
		o := d.repairOptions()
		o.Replicated = func([16]byte, int32) bool { return true }
		d.disk.CutAfter(cut, nil)
		if _, err := offline.Repair(t.Context(), o, true); err == nil {
			t.Fatal("the repair has never noted its losses")
		}
		d.disk.CutAfter(0, nil)
		d.disk.Crash(d.disk.RandomPolicy())
		o.OnlyCopy = true
		if r := must.Get(offline.Repair(t.Context(), o, true)); r.Interrupted != "" {
			if len(r.Lost) != 1 || !r.Lost[0].GoesOn || r.Lost[0].To != 18 {
				t.Errorf("the repair names %v, want only offset 17", r.Lost)
			}
			return
		}
	}
}

func TestRepairSaysThatTheNoteOfLossesIsDamaged(t *testing.T) {
	d := newSingleCopy(t)
	d.kill()
	must.OK(t, disk.WriteFileAtomic(d.disk, "/data/repair-losses", []byte(`{"lost":[{"log_`)))
	if r := must.Get(offline.Repair(t.Context(), d.repairOptions(), true)); !strings.Contains(r.Interrupted, "more may be lost") {
		t.Errorf("the report says %q", r.Interrupted)
	}
}
