package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/wal"
	"millrace/internal/disabledrules"
)

// openFiles opens and locks all WAL files of the shard and reads their headers.
func (r *recovery) openFiles() error {
	s := r.s
	names, err := s.e.fs.ReadDir(s.walDir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasSuffix(name, format.WALTempSuffix) || strings.HasSuffix(name, disk.TempSuffix) {
			if err := s.e.fs.Remove(s.walPath(name)); err != nil {
				return err
			}
			continue
		}
		n, _, ok := format.ParseWALFile(name)
		if !ok {
			continue
		}
		w, err := s.walFolder.Open(name)
		if err != nil {
			return err
		}
		if !format.IsWALSize(w.Size()) {
			r.damage(w, w.Size(), "the file is cut off")
			w.TrimSize()
		}
		if format.IsKeptWALFile(name) {
			r.keptInWAL(w, uint64(n))
		} else {
			s.eraser.inherit(w)
		}
		if w.Generation() == 0 {
			if w.Damaged() {
				r.damage(w, -1, format.WALDamagedReason)
			}
			s.wal.Adopt(w, r.replay)
			continue
		}
		r.used = append(r.used, w)
		s.wal.SkipGenerations(w.Generation())
	}
	slices.SortFunc(r.used, func(a, b *wal.File) int { return cmp.Compare(a.Generation(), b.Generation()) })
	return nil
}

// walBeginsAfter reports whether the shard has written commits above lsn, and its WAL no longer goes back to lsn.
func (s *Shard) walBeginsAfter(lsn uint64) (late bool, err error) {
	after := format.ReplayGeneration(format.NewestRetired(s.e.fs, s.dir), lsn)
	late = after != 0
	names, err := s.e.fs.ReadDir(s.walDir)
	for _, name := range names {
		if _, _, ok := format.ParseWALFile(name); !ok {
			continue
		}
		w, err := s.walFolder.Open(name)
		if err != nil {
			return false, err
		}
		_ = w.Disk().Close() // nothing was written
		if w.Generation() > after && w.FirstLSN() <= lsn {
			return false, nil
		}
		late = late || w.Generation() != 0
	}
	return late, err
}

// readCommit reads and verifies the commit at pos.
func (r *recovery) readCommit(v *format.WALWindow, w *wal.File, pos int64, expected uint64) (*format.Commit, format.CommitProblem, error) {
	h, problem, err := v.Peek(pos)
	if err != nil || problem != format.CommitOK {
		return nil, problem, err
	}
	need := int(h.Size)
	if expected < r.replay {
		need = disk.AlignUp(rowRoomBytes(int(h.Rows))) // the checkpoint covers it: only header and rows are verified
	}
	b, err := v.Get(pos, need)
	if err != nil {
		return nil, format.NoMagic, err
	}
	if problem := r.checkHeader(&h, b, w, pos); problem != format.CommitOK {
		return nil, problem, nil
	}
	if h.LSN != expected {
		return nil, format.WrongPlace, nil
	}
	if expected < r.replay {
		return &format.Commit{Head: h}, format.CommitOK, nil // covered by the checkpoint: its payload does not matter
	}
	c := &format.Commit{Head: h, Mem: b}
	c.ReadRows(b[format.CommitHeaderBytes:])
	if c, err = r.inPlace.inline(c, false); err != nil {
		return nil, format.NoMagic, err
	}
	if bad := c.Verify(); bad > 0 {
		return c, format.CommitProblem(fmt.Sprintf("%d of %d records damaged", bad, len(c.Rows))), nil
	}
	return c, format.CommitOK, nil
}

func (r *recovery) checkHeader(h *format.CommitHeader, b []byte, w *wal.File, pos int64) format.CommitProblem {
	if disabledrules.IgnoreCRC {
		return format.CommitOK
	}
	return h.CheckHeader(b, w.Salt(), pos, w.Generation())
}
