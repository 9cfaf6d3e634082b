package engine

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"millrace/engine/disk/simdisk"
	"millrace/engine/internal/wal"
	"millrace/engine/offline"
)

// TestDeletedWALFilesAreNotMissed: files of the WAL that are too small, or in the way on a full disk, are deleted once the checkpoint
// covers them. Older ones may be left, and nothing newer when the power goes before the next file has its header.
func TestDeletedWALFilesAreNotMissed(t *testing.T) {
	e, logs, step := smallDisk(t, 1<<40, 1)
	raw, h := testBatch(1, string(make([]byte, 9000)), 1)
	want := make(map[int64][]byte)
	for len(want) < 30 {
		r, err := logs[0].Append(AppendRequest{Batch: raw, Header: h})
		if err != nil && !errors.Is(err, ErrBusy) {
			t.Fatal(err)
		}
		if err == nil {
			want[r.BaseOffset] = raw
		}
		step()
	}
	s := e.shards[0]
	if _, err := s.checkpointer.round(^uint64(0)); err != nil {
		t.Fatal(err)
	}
	var used []*wal.File
	for _, w := range s.wal.Free() {
		if w.Generation() != 0 {
			used = append(used, w)
		}
	}
	oldest := slices.MinFunc(used, func(a, b *wal.File) int { return int(a.Generation()) - int(b.Generation()) }).Name()
	e.Abandon()
	fs := e.o.FS.(*simdisk.Disk)
	fs.Kill()
	names, err := fs.ReadDir(s.dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasPrefix(name, "wal-") && name != oldest {
			if err := fs.Remove(s.path(name)); err != nil {
				t.Fatal(err)
			}
		}
	}
	checked, err := offline.Check(fs, e.o.Dir)
	if err != nil || len(checked.Problems) > 0 {
		t.Errorf("check: %v, %v", checked.Problems, err)
	}
	if e, err = Open(e.o); err != nil {
		t.Fatal(err)
	}
	if r := e.Recovery(); len(r.Damage) > 0 {
		t.Error(r.Damage)
	}
	checkDense(t, e.Logs()[0], want)
	e.Abandon()
}
