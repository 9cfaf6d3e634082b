package engine

import (
	"errors"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/disk/simdisk"
)

// leave changes the size of the simulated disk so that so many bytes are free.
func leave(t *testing.T, e *Engine, bytes int64) {
	t.Helper()
	sim := e.o.FS.(*simdisk.Disk)
	free, total, err := sim.Statfs("/")
	if err != nil {
		t.Fatal(err)
	}
	sim.SetCapacity(total - free + bytes)
}

// TestInternalLogsMayUseTheReserve, as leader and as follower, but not the last of it.
func TestInternalLogsMayUseTheReserve(t *testing.T) {
	e, logs, step := smallDisk(t, 8<<20, 2)
	defer e.Abandon()
	users, internal := logs[0], logs[1]
	internal.SetConfig(LogConfig{Internal: true})
	raw, h := testBatch(1, "small", 1)
	at := func(l *Log) error {
		given := append([]byte(nil), raw...)
		batch.SetBaseOffset(given, l.AppendedEnd())
		return l.AppendAt(l.AppendedEnd(), given, -1)
	}
	try := func(l *Log) (leader, follower error) {
		_, leader = l.Append(AppendRequest{Batch: raw, Header: h})
		return leader, at(l)
	}
	for _, c := range []struct {
		name                 string
		free                 int64
		fullForUsers, forAll bool
	}{
		{"room", 8 << 20, false, false},
		{"the reserve is begun", e.o.DiskReserveBytes - 1, true, false},
		{"half of the reserve is used", e.o.DiskReserveBytes/2 - 1, true, true},
		{"a little was deleted", e.o.DiskReserveBytes / 2, true, true},
		{"more was deleted", e.o.DiskReserveBytes * 3 / 4, true, false},
		{"all is deleted", 8 << 20, false, false},
	} {
		for e.unmoved() > 0 { // what is only in the ring counts as used
			step()
			if _, err := e.shards[0].checkpointer.round(^uint64(0)); err != nil {
				t.Fatal(err)
			}
		}
		leave(t, e, c.free)
		e.checkSpace()
		for _, l := range []struct {
			*Log
			full bool
		}{{users, c.fullForUsers}, {internal, c.forAll}} {
			leader, follower := try(l.Log)
			if errors.Is(leader, ErrDiskFull) != l.full || errors.Is(follower, ErrDiskFull) != l.full {
				t.Errorf("%s: %s: leader %v, follower %v; full is %v", c.name, l, leader, follower, l.full)
			}
		}
	}
}

// TestInternalLogsAreCompactedInTheReserve: groups go on committing for as long as the disk is full. Their log must not fill the reserve
// with offsets that newer ones have replaced.
func TestInternalLogsAreCompactedInTheReserve(t *testing.T) {
	t.Parallel()
	e, logs, step := smallDisk(t, 8<<20, 1)
	defer e.Abandon()
	l := logs[0]
	l.SetConfig(LogConfig{Internal: true, Compact: true, RetentionMillis: -1, RetentionBytes: -1, MinCleanableRatio: 0.5})
	b := batch.NewBuilder(0, 0)
	b.Append(1, []byte("group"), make([]byte, 900), nil)
	raw := b.Build()
	h, err := batch.ParseHeader(raw)
	if err != nil {
		t.Fatal(err)
	}
	e.o.DiskReserveBytes = 2 << 20
	leave(t, e, e.o.DiskReserveBytes-1)
	e.checkSpace()
	for i := range int64(4000) {
		if _, err := l.Append(AppendRequest{Batch: raw, Header: h}); err != nil && !errors.Is(err, ErrBusy) {
			t.Fatalf("commit %d: %v, with %d bytes free", i, err, e.FreeBytes())
		}
		step()
		if i%10 == 0 {
			l.SetHighWatermarkHint(l.AckEnd())
			e.Compact()
		}
	}
	if !e.DiskFull() {
		t.Error("the disk is not full: this tests nothing")
	}
}

func TestReserveFitsTheDisk(t *testing.T) {
	for _, c := range []struct{ disk, reserve int64 }{
		{100 << 20, 32 << 20}, {365 << 20, 365 << 20 / 8}, {1 << 30, 128 << 20}, {2 << 30, 256 << 20}, {1 << 40, 256 << 20},
	} {
		if got := DiskReserve(c.disk); got != c.reserve {
			t.Errorf("a disk of %d MiB has a reserve of %d, not %d", c.disk>>20, got, c.reserve)
		}
	}
	sim := simdisk.New(1)
	sim.SetCapacity(365 << 20)
	o := byHand(t, sim)
	for _, c := range []struct{ option, want int64 }{{0, 365 << 20 / 8}, {5 << 20, 5 << 20}} {
		o.DiskReserveBytes = c.option
		e, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		if e.o.DiskReserveBytes != c.want {
			t.Errorf("option %d: the reserve is %d, not %d", c.option, e.o.DiskReserveBytes, c.want)
		}
		e.Abandon()
		sim.Kill()
	}
}
