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
	} {
		m.born = now.Add(-c.age).UnixMilli()
		if r.e.lowDisk.Store(c.lowDisk); m.pieceBytes() != c.want {
			t.Errorf("age %v, low disk %v: pieces of %d bytes, want %d", c.age, c.lowDisk, m.pieceBytes(), c.want)
		}
	}
}
