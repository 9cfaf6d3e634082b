package engine

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"millrace/engine/disabledrules"
	"millrace/engine/disk"
	"millrace/engine/format"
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
		n, damaged, ok := format.ParseWALFile(name)
		if !ok {
			continue
		}
		w, err := s.openWALFile(name)
		if err != nil {
			return err
		}
		w.damaged, w.named = damaged, damaged
		if !format.IsWALSize(w.size) {
			r.damage(w, w.size, "the file is cut off")
			w.size = disk.AlignDown(w.size)
		}
		if format.IsKeptWALFile(name) {
			r.keptInWAL(w, uint64(n))
		} else {
			s.wal.number = max(s.wal.number, n)
			s.dateFound(w)
		}
		switch {
		case w.generation == 0 && damaged:
			s.wal.damaged = append(s.wal.damaged, w)
			r.damage(w, -1, format.WALDamagedReason)
			continue
		case w.generation == 0 && w.kept != nil:
			s.wal.full = append(s.wal.full, w) // prepared, or its headers have rotted
			continue
		case w.generation == 0:
			s.wal.free = append(s.wal.free, w)
			continue
		}
		r.used = append(r.used, w)
		s.wal.generation = max(s.wal.generation, w.generation)
	}
	slices.SortFunc(r.used, func(a, b *walFile) int {
		switch {
		case a.generation < b.generation:
			return -1
		case a.generation > b.generation:
			return 1
		}
		return 0
	})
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
		w, err := s.openWALFile(name)
		if err != nil {
			return false, err
		}
		_ = w.f.Close() // nothing was written
		if w.generation > after && w.firstLSN <= lsn {
			return false, nil
		}
		late = late || w.generation != 0
	}
	return late, err
}

// openWALFile opens and locks one WAL file. Its generation stays 0 if it has no header.
func (s *Shard) openWALFile(name string) (*walFile, error) {
	f, err := s.e.openDirect(s.walPath(name), os.O_RDWR)
	if err != nil {
		return nil, err
	}
	w := &walFile{f: f, name: name}
	if err = format.LockWhenFree(f); err != nil {
		err = fmt.Errorf("engine: %s: %w", s.walPath(name), err)
	} else if w.size, err = f.Size(); err == nil {
		err = s.readWALHeaders(w)
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return w, nil
}

func (s *Shard) readWALHeaders(w *walFile) error {
	path, f, b := s.walPath(w.name), &format.Readable{F: w.f}, disk.AlignedAlloc(format.BlockSize)
	for _, pos := range format.WALHeaderPlaces(w.size) {
		if err := format.ReadFull(f, b, pos); err != nil {
			return err
		}
		h, ok, err := format.ParseWALFileHeader(b)
		if err == nil && ok && (h.DirectoryID != s.e.meta.DirectoryID || h.Shard != uint32(s.id)) {
			err = &CorruptionError{File: path, Pos: pos, Reason: "WAL file of another directory or shard"}
		}
		if err != nil {
			return err
		}
		// If the headers differ, the newest use of the file did not get beyond its first commits.
		if ok && h.Generation > w.generation {
			w.generation, w.firstLSN, w.salt = h.Generation, h.FirstLSN, h.Salt
		}
		w.cut = !ok || pos == 0
	}
	switch {
	case w.generation == 0 && !format.IsWALSize(w.size):
		return &CorruptionError{File: path, Pos: w.size, Reason: "impossible size of a WAL file"}
	case len(f.Bad) > 1:
		return &CorruptionError{File: path, Pos: 0, Reason: "the device can read neither header"}
	}
	return nil
}

// readCommit reads and verifies the commit at pos.
func (r *recovery) readCommit(v *format.WALWindow, w *walFile, pos int64, expected uint64) (*format.Commit, format.CommitProblem, error) {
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

func (r *recovery) checkHeader(h *format.CommitHeader, b []byte, w *walFile, pos int64) format.CommitProblem {
	if disabledrules.IgnoreCRC {
		return format.CommitOK
	}
	return h.CheckHeader(b, &w.salt, pos, w.generation)
}
