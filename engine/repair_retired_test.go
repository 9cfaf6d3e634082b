package engine

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"millrace/engine/format"
	"millrace/engine/offline"
	"millrace/internal/testkit/must"
)

// TestRepairMissesNoCommitOfAnEmptyKeptFile: the power goes when a kept file has its header and no commit yet. The next opening
// retires the file, and does not delete it because there is damage.
func TestRepairMissesNoCommitOfAnEmptyKeptFile(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ inWAL, start bool }{
		"damage in the WAL":                {inWAL: true},
		"damage in the WAL, and a start":   {inWAL: true, start: true},
		"damage in a segment, and a start": {start: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newKeptRig(t, 2)
			r.write(12 << 20)
			s := r.e.shards[0]
			must.Get(s.checkpointer.round(^uint64(0)))
			old, from := s.kept.files.Path(r.firstStub(r.e.Logs()[0]).Kept.File), s.commits.nextLSN
			for range 3 {
				r.write(32 << 10)
			}
			if !s.beginFile(s.commits.nextLSN, false) || !format.IsKeptWALFile(s.wal.Current().Name()) {
				t.Fatal("no kept file is free")
			}
			must.Get(s.wal.Current().Disk().WriteAt(s.wal.Current().TakeHeader(), 0))
			must.OK(t, s.wal.Current().Disk().Fdatasync())
			r.crash()
			if c.inWAL {
				walOf(t, r.disk, r.o.Dir, func(path string, k *walCommit) {
					if k.Head.LSN == from {
						must.OK(t, r.disk.Rot(path, k.pos+int64(k.Rows[0].Pos)+100, 0))
					}
				})
			} else {
				r.shorten(old, 512<<10)
			}
			if c.start {
				r.open()
				must.Get(r.e.shards[0].checkpointer.round(^uint64(0)))
				r.crash()
			}
			rep, err := repairDir(t.Context(), r.o, true)
			r.open()
			must.OK(t, err)
			r.wantNoDamage()
			if len(rep.Lost) == 0 {
				t.Fatal("nothing was damaged")
			}
			for _, action := range rep.Actions {
				if !c.inWAL && strings.Contains(action, format.WALDamagedSuffix) {
					t.Errorf("the WAL was whole, and the repair has %s", action)
				}
			}
			for _, l := range r.e.Logs() {
				got := readable(t, l)
				for offset, want := range r.want[l.Partition()] {
					lost := slices.ContainsFunc(rep.Lost, func(x offline.LostRange) bool { return x.LogID == l.ID() && x.From <= offset && offset < x.To })
					if !lost && !bytes.Equal(got[offset], want) {
						t.Errorf("log %d has lost offset %d, and the report says %v", l.ID(), offset, rep.Lost)
					}
				}
			}
		})
	}
}
