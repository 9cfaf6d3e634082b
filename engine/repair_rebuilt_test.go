package engine

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
	"millrace/internal/testkit/waltail"
)

// TestRebuiltLogHidesNoDamagedSegment damages a checkpoint without a copy, and the last batch of a segment that the WAL no longer has.
func TestRebuiltLogHidesNoDamagedSegment(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"one of many": 900, "the only one": 9000} {
		t.Run(name, func(t *testing.T) {
			d := newSingleCopy(t)
			d.write(0, 40, size)
			d.overwriteWAL()
			segment := d.log(0).Segments()[1].Path
			must.OK(t, d.e.shards[0].checkpointer.file.Rewrite())
			d.kill()
			d.openedByOldRelease()
			checkpoint, _ := d.checkpoint()
			d.harm("flip", checkpoint, format.CheckpointHeadBytes)
			d.harm("flip", segment, int64(bytes.LastIndex(d.read(segment), []byte("<0/"))))
			if gone := d.repair(); len(gone) != 1 {
				t.Errorf("%d batches are lost, want the damaged one", len(gone))
			}
		})
	}
}

// TestPowerCutCostsARebuiltLogNothing damages the checkpoint of a log whose segments have unflushed batches. After a power cut before
// the repair, only the WAL has them. After the repair, only the segments have.
func TestPowerCutCostsARebuiltLogNothing(t *testing.T) {
	t.Parallel()
	for _, cut := range []string{"before", "after"} {
		d := newSingleCopy(t)
		d.write(0, 10, 900)
		d.overwriteWAL() // so that the log must be rebuilt from its segments
		must.Get(d.e.shards[0].checkpointer.round(^uint64(0)))
		must.OK(t, d.e.shards[0].checkpointer.file.Rewrite())
		d.write(0, 30, 900)
		must.OK(t, d.e.shards[0].moves.mover.moveLog(d.log(0)))
		segments := d.log(0).Segments()
		d.kill()
		d.damageCheckpoint()
		inSegments := func() bool {
			return slices.ContainsFunc(segments, func(g SegmentInfo) bool {
				b, _ := disk.ReadFile(d.disk, g.Path, 1<<30) // the power cut may have taken the file
				return bytes.Contains(b, d.want[0][30])
			})
		}
		if !inSegments() {
			t.Fatal("this tests nothing: the batches are not in the segments")
		}
		if cut == "before" {
			if d.disk.Crash(simdisk.LoseAll()); inSegments() {
				t.Fatal("this tests nothing: the segments were flushed")
			}
		}
		report := must.Get(offline.Repair(t.Context(), d.repairOptions(), true))
		if cut == "after" {
			d.disk.Crash(simdisk.LoseAll())
		}
		if err := d.opensWhole(); err != nil || !strings.Contains(fmt.Sprint(report.Actions), "rebuil") {
			t.Errorf("power cut %s the repair, which has done %q: %v", cut, report.Actions, err)
		}
	}
}

// TestAnOverwrittenFileBehindKeptOnesIsNotDamaged: if the successors of a free WAL file were kept, it is the newest one left. A power cut
// in its next use can lose the new header, and keep the first commit.
func TestAnOverwrittenFileBehindKeptOnesIsNotDamaged(t *testing.T) {
	t.Parallel()
	d := newSingleCopy(t).idle()
	must.Get(d.e.shards[0].checkpointer.round(^uint64(0)))
	d.e.Abandon()
	d.disk.Kill()
	for range 2 {
		must.OK(t, d.disk.Remove(must.Get(waltail.Open(d.disk, "/data/shard-000")).Path()))
	}
	d.harm("zero", must.Get(waltail.Open(d.disk, "/data/shard-000")).Path(), format.BlockSize)
	if report := must.Get(offline.Check(d.disk, d.o.Dir)); len(report.Problems) > 0 {
		t.Errorf("the check reports %v", report.Problems)
	}
	must.OK(t, d.opensWhole())
}
