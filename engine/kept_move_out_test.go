package engine

import (
	"testing"
	"time"
)

func TestAMoveOutIsGentleUnlessItIsUrgent(t *testing.T) {
	now := time.Unix(1e9, 0)
	r := newKeptRig(t, 1, func(o *Options) { o.Now, o.Keep.EraseAfter = func() time.Time { return now }, eraseParts*time.Hour })
	m := moveOut{e: r.e, buf: make([]byte, 1<<20)}
	for _, c := range []struct {
		age     time.Duration
		lowDisk bool
		want    int
	}{
		{eraseMoveParts * time.Hour, false, gentleBytes},
		{eraseUrgentParts * time.Hour, false, len(m.buf)},
		{time.Hour, true, len(m.buf)},
		{-time.Hour, false, gentleBytes}, // the clock was set back
		{-eraseUrgentParts * time.Hour, false, len(m.buf)},
	} {
		m.born = now.Add(-c.age).UnixMilli()
		if r.e.lowDisk.Store(c.lowDisk); m.pieceBytes() != c.want {
			t.Errorf("age %v, low disk %v: pieces of %d bytes, want %d", c.age, c.lowDisk, m.pieceBytes(), c.want)
		}
	}
}

func TestKeptFilesAreErasedAfterTheClockIsSetBack(t *testing.T) {
	t.Parallel()
	for _, restart := range []bool{false, true} {
		r := newKeptRig(t, 2, func(o *Options) { o.Keep.EraseAfter = eraseParts * time.Hour })
		r.write(8 << 20)
		r.rest(2 * time.Hour) // the era ends
		r.clock = r.clock.Add(-3 * time.Hour)
		if r.minute(); r.stats().KeptBytes == 0 {
			t.Fatal("a small step back has moved the era out")
		}
		if r.clock = r.clock.AddDate(-1, 0, 0); restart {
			r.crash()
			r.open()
		}
		if r.rest(eraseMoveParts * time.Hour); r.stats().KeptBytes != 0 {
			t.Errorf("restart %v: %d bytes of kept files have outlived the erasure time", restart, r.stats().KeptBytes)
		}
		r.checkAfterCrash()
	}
}
