package engine

import (
	"testing"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/internal/testkit/teardown"
)

// byHand are the options of a small engine on a simulated disk without threads: the test calls Step, StepBackground and StepClock.
func byHand(t *testing.T, sim *simdisk.Disk) Options {
	return Options{
		Dir: "/data", FS: sim,
		NewQueue:       func(disk.Mode, int) (disk.Queue, string, error) { return sim.NewQueue(queueDepth), "", nil },
		CommitBytesMax: 16 << 10, RingBytes: 1 << 20, WALFileBytes: 1 << 20, WALBytes: 8 << 20,
		DiskReserveBytes: 1, Warn: t.Logf, OnFailed: func(err error) { t.Error(err) },
		syncWorkers: 1, manual: true,
	}
}

// openByHand opens such an engine on a new disk, until the test ends.
func openByHand(t *testing.T) (*Engine, *simdisk.Disk) {
	sim := simdisk.New(1)
	e, err := Open(byHand(t, sim))
	if err != nil {
		t.Fatal(err)
	}
	teardown.Add(t, e.Abandon)
	return e, sim
}
