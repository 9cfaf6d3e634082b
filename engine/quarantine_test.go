package engine

import (
	"syscall"
	"testing"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
)

// TestQuarantineOutlivesAFullDisk: a log that lost an acknowledged record takes no others in its place, also if there was no room to
// write that down at first.
func TestQuarantineOutlivesAFullDisk(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 1)
	o, s, l := e.o, e.shards[0], logs[0]
	if _, err := s.checkpointer.round(^uint64(0)); err != nil { // the record will be the first that the checkpoint does not cover
		t.Fatal(err)
	}
	raw, h := testBatch(1, "acknowledged", 1)
	file, pos := s.wal.Current(), s.wal.Current().Pos()
	if _, err := l.Append(AppendRequest{Batch: raw, Header: h}); err != nil {
		t.Fatal(err)
	}
	for range 10 {
		step()
	}
	sim := o.FS.(*simdisk.Disk)
	open := func() {
		t.Helper()
		e.Abandon()
		sim.Kill()
		var err error
		if e, err = Open(o); err != nil {
			t.Fatal(err)
		}
		if r := e.Recovery(); len(r.Quarantined) != 1 {
			t.Fatalf("an acknowledged record is lost, and the log is not quarantined: %+v", r)
		}
	}
	if err := sim.Rot(s.path(file.Name()), pos+int64(rowRoomBytes(rowClasses[0]))+40, 1); err != nil {
		t.Fatal(err)
	}
	open()
	w := e.shards[0].checkpointer
	sim.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if op.Kind == simdisk.Write {
			return simdisk.Fault{Err: syscall.ENOSPC}
		}
		return simdisk.Fault{}
	})
	if _, err := w.round(^uint64(0)); !disk.NoSpace(err) {
		t.Fatalf("the round had room: %v", err)
	}
	sim.SetFaults(nil)
	if _, err := w.round(^uint64(0)); err != nil {
		t.Fatal(err)
	}
	open()
	e.Abandon()
}
