package engine

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"millrace/engine/disk/simdisk"
	"millrace/engine/format"
	"millrace/tools/testkit/must"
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

// TestPowerCutCostsARebuiltLogNothing damages a checkpoint and its copy, in the tail of a log whose segment has unflushed batches.
// After a power cut before the repair, only the WAL has the damaged batch. After the repair, only the segments have any.
func TestPowerCutCostsARebuiltLogNothing(t *testing.T) {
	t.Parallel()
	const seed = 40729000733731
	repaired := func(cut string) map[uint64][]byte {
		s := settledSim(t, seed)
		s.rot(rand.New(rand.NewPCG(seed, 78)), "/wal-")
		if cut == "before" {
			s.disk.Crash(simdisk.LoseAll())
		}
		if rep := must.Get(repairDir(t.Context(), s.o, true)); rep.After == nil || len(rep.Lost) > 0 {
			t.Errorf("power cut %s: the repair has done %q and lost %v", cut, rep.Actions, rep.Lost)
		}
		if cut == "after" {
			s.disk.Crash(simdisk.LoseAll())
		}
		return s.batchesOf(must.Get(Open(s.o)))
	}
	want := repaired("never")
	for _, cut := range []string{"before", "after"} {
		got := repaired(cut)
		for id := range want {
			if !bytes.Equal(got[id], want[id]) {
				t.Errorf("power cut %s the repair: log %d has %d bytes, want %d", cut, id, len(got[id]), len(want[id]))
			}
		}
	}
}

// TestRebuiltLogKeepsWhatFollowsItsReset damages the checkpoint of a log that a reset has emptied. A power cut takes its new segments,
// so only the WAL has its batches, behind the record of that reset.
func TestRebuiltLogKeepsWhatFollowsItsReset(t *testing.T) {
	t.Parallel()
	const seed, id = 234417710, 6
	whole := settledSim(t, seed)
	want := whole.batchesOf(must.Get(Open(whole.o)))[id]
	s := settledSim(t, seed)
	s.rot(rand.New(rand.NewPCG(seed, 78)), "/wal-")
	s.disk.Crash(simdisk.LoseAll())
	rep := must.Get(repairDir(t.Context(), s.o, true))
	if rep.After == nil || len(want) == 0 {
		t.Fatal("the seed no longer damages a log with batches")
	}
	for _, lost := range rep.Lost {
		if lost.LogID == id {
			t.Errorf("lost: %v", lost)
		}
	}
	if got := s.batchesOf(must.Get(Open(s.o)))[id]; !bytes.Equal(got, want) {
		t.Errorf("the log has %d bytes, %d without the damage", len(got), len(want))
	}
}
