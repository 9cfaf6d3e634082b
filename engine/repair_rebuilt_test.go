package engine

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"millrace/engine/disk/simdisk"
	"millrace/tools/testkit/must"
)

// TestRebuiltLogHidesNoDamagedSegment damages a checkpoint without a copy, and the only batch of a segment in the middle of log 3.
func TestRebuiltLogHidesNoDamagedSegment(t *testing.T) {
	t.Parallel()
	const seed, log = 40729000735144, 3
	s, whole := workedSim(t, seed), workedSim(t, seed)
	s.rot(rand.New(rand.NewPCG(seed, 77)), "/wal-")
	rep := must.Get(repairDir(t.Context(), s.o, true))
	kept := func(s *sim) []byte { return outside(t, s.batchesOf(must.Get(Open(s.o)))[log], log, rep.Lost) }
	if got, want := kept(s), kept(whole); len(want) == 0 || !bytes.Equal(got, want) {
		t.Errorf("the log has %d of %d bytes outside the reported losses %v", len(got), len(want), rep.Lost)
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
