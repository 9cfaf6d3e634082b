package engine

import (
	"testing"
	"time"

	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
	"millrace/internal/testkit/teardown"
)

// largeDisk reports a size of 4 TiB, and the free space that a test sets.
type largeDisk struct {
	disk.FS
	free int64
}

func (d *largeDisk) Statfs(string) (free, total int64, err error) { return d.free, 4 << 40, nil }

// openOnLargeDisk opens an engine with the default reserve.
func openOnLargeDisk(t *testing.T) (*Engine, *largeDisk) {
	o := byHand(t, simdisk.New(1))
	d := &largeDisk{o.FS, 1 << 30}
	o.FS, o.DiskReserveBytes = d, 0
	e, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	teardown.Add(t, e.Abandon)
	return e, d
}

func TestTheReserveGrowsWithTheRateAndShrinksSlowly(t *testing.T) {
	e, d := openOnLargeDisk(t)
	// check lets so many bytes arrive between two checks.
	check := func(bytes uint64) (full bool) {
		e.shards[0].stats.walBytes.Add(bytes)
		e.measureRate()
		e.checkSpace()
		return e.DiskFull()
	}
	if check(50 << 20) {
		t.Error("producers are refused at 500 MiB/s")
	}
	if !check(500 << 20) {
		t.Error("producers are served at 5 GiB/s, and would fill the disk within two checks")
	}
	for range 1000 {
		if !check(0) {
			t.Fatal("producers are served again only because they were refused")
		}
	}
	d.free = 2 << 30
	for range 1000 {
		if check(0) {
			t.Fatal("producers are refused with 2 GiB left")
		}
	}
	if d.free = 1 << 30; check(0) {
		t.Error("producers are refused long after the rate has fallen")
	}
}

func TestRetentionIsDueEarlyWhenMuchOfTheFreeSpaceWasWritten(t *testing.T) {
	e, d := openOnLargeDisk(t)
	for _, c := range []struct {
		written, free int64
		due           bool
	}{
		{100 << 20, 200 << 20, false}, {10 << 30, 1 << 40, false}, {70 << 30, 1 << 40, true}, {1 << 30, 10 << 30, true},
	} {
		d.free = c.free
		before := e.written()
		e.shards[0].stats.walBytes.Add(uint64(c.written))
		if due := e.retentionIsUrgent(before); due != c.due {
			t.Errorf("%d MiB written, %d MiB free: due is %v", c.written>>20, c.free>>20, due)
		}
	}
	if e.o.RetentionInterval = time.Hour; e.agesEarly() {
		t.Error("a check interval that an operator has made longer is cut short")
	}
}
