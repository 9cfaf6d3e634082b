package engine

import (
	"errors"
	"fmt"
	"slices"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/renew"
	"millrace/engine/internal/wal"
	"millrace/internal/disabledrules"
)

// tailCommit is a commit and where it was read. The tail can span files: the first commits of a kept file are sealed before the
// file before it is flushed, and a crashed recovery leaves copies.
type tailCommit struct {
	head format.CommitHeader
	file *wal.File
	size uint32 // with its in-place batches in the payload
}

// readTail reads a commit of the tail again, and fails if it is not the one that was replayed. With inline its in-place batches are in the
// payload: nothing proves that they are on the device where they lie. The result is valid until the next call.
func (r *recovery) readTail(t *tailCommit, inline bool) (*format.Commit, error) {
	if len(r.tailBuf) < int(t.head.Size) {
		r.tailBuf = disk.AlignedAlloc(int(t.head.Size))
	}
	b := r.tailBuf[:t.head.Size]
	if err := format.ReadFull(&format.Readable{F: t.file.Disk()}, b, t.head.FilePos); err != nil {
		return nil, err
	}
	c := &format.Commit{Mem: b}
	h, problem := format.PeekCommit(b)
	if problem == format.CommitOK {
		problem = r.checkHeader(&h, b, t.file, t.head.FilePos)
	}
	if problem == format.CommitOK && h != t.head {
		problem = format.WrongPlace
	}
	if problem == format.CommitOK {
		c.Head = h
		c.ReadRows(b[format.CommitHeaderBytes:])
		if inline {
			var err error
			if c, err = r.inPlace.inline(c, false); err != nil {
				return nil, err
			}
		}
		if c.Verify() > 0 {
			problem = format.BadChecksum
		}
	}
	if problem != format.CommitOK {
		return nil, &CorruptionError{File: r.s.walPath(t.file.Name()), Pos: t.head.FilePos, Reason: fmt.Sprintf("commit %d was valid and is not when it is read again: %s", t.head.LSN, problem)}
	}
	return c, nil
}

// removeSmallFiles deletes free WAL files that are too small.
func (s *Shard) removeSmallFiles() error {
	for w := s.wal.TakeSmall(); w != nil; w = s.wal.TakeSmall() {
		if err := errors.Join(s.e.fs.Remove(s.walPath(w.Name())), w.Disk().Close()); err != nil {
			return err
		}
	}
	return nil
}

// makeTailRoom adds WAL files, even beyond the budget, until the tail fits into the free ones. If the disk is full, or
// a commit is larger than commits are now, it rewrites the tail in place instead.
func (r *recovery) makeTailRoom() error {
	s := r.s
	for i := range r.tail {
		if int(r.tail[i].size) > s.ring.SlabBytes() {
			return r.renewTail()
		}
	}
	for !r.tailFits() {
		w, err := s.walFolder.Create(s.e.o.WALFileBytes)
		if disk.NoSpace(err) {
			s.e.o.Warn("shard %d: no disk space to copy the end of the WAL to a new file; it is rewritten in place", s.id)
			return r.renewTail()
		}
		if err != nil {
			return err
		}
		s.wal.AddFree(w)
	}
	return nil
}

// renewTail rewrites the files of the tail in place, headers included, and so what its in-place records point to.
func (r *recovery) renewTail() error {
	for i := range r.tail {
		t := &r.tail[i]
		c, err := r.readTail(t, false)
		if err != nil {
			return err
		}
		if err := t.completeTrailer(c.Mem); err != nil {
			return err
		}
		if t.head.Features&format.FeatureInPlace == 0 {
			continue
		}
		if err := r.inPlace.renew(c); err != nil {
			return err
		}
	}
	for i, c := range r.tail {
		if i > 0 && r.tail[i-1].file == c.file {
			continue
		}
		if err := renew.Range(c.file.Disk(), 0, c.file.Size()); err != nil {
			return err
		}
	}
	r.tail = nil
	return nil
}

// completeTrailer writes the trailer of the verified commit b if a crash has torn it. Replay needs none, but a commit that is declared
// flushed must have one. Header, rows and payload stay the same, so a power cut meanwhile harms nothing. The caller flushes.
func (t *tailCommit) completeTrailer(b []byte) error {
	h := &t.head
	if _, _, problem := format.ParseTrailer(b, t.file.Salt(), h.FilePos+int64(h.Size), h.Generation); problem == format.CommitOK {
		return nil
	}
	h.Seal(b, t.file.Salt())
	_, err := t.file.Disk().WriteAt(b, h.FilePos)
	return err
}

// tailFits reports whether the tail fits into the free WAL files.
func (r *recovery) tailFits() bool {
	i, pos := 0, int64(format.BlockSize)
	for n := range r.tail {
		size := int64(r.tail[n].size)
		for i < len(r.s.wal.Free()) && pos+size > r.s.wal.Free()[i].End() {
			i++
			pos = format.BlockSize
		}
		if i == len(r.s.wal.Free()) {
			return false
		}
		pos += size
	}
	return true
}

// rewriteTail writes the commits that may not be on the device into fresh WAL files. A flush of the old file is not
// enough: if the last process had met an error there, the bytes that can be read need not be those that are stored.
//
// Invariant: a file that has a header is complete, and so are those that follow it. So the headers are written last,
// beginning with the last file, and a crash in between hides no commit of the old files that the new ones lack.
func (r *recovery) rewriteTail() error {
	s := r.s
	if disabledrules.NoRecoveryFlush {
		return nil
	}
	var files []*wal.File
	for len(r.tail) > 0 {
		if !s.beginFile(r.tail[0].head.LSN, false) {
			panic("BUG: no WAL file is free for the end of the old one")
		}
		if err := r.rewriteInto(s.wal.Current()); err != nil {
			return err
		}
		files = append(files, s.wal.Current())
	}
	slices.Reverse(files)
	for _, w := range files {
		header := w.TakeHeader()
		for _, pos := range []int64{0, w.End()} {
			if _, err := w.Disk().WriteAt(header, pos); err != nil {
				return err
			}
		}
		if err := w.Disk().Fdatasync(); err != nil {
			return err
		}
	}
	return nil
}

// rewriteInto writes as much of the tail as fits into w.
func (r *recovery) rewriteInto(w *wal.File) error {
	n := 0
	for n < len(r.tail) && w.Fits(int64(r.tail[n].size)) {
		c, err := r.readTail(&r.tail[n], true)
		if err != nil {
			return err
		}
		h := c.Layout()
		h.FilePos, h.FlushedLSN = w.Place(int64(h.Size)), r.floor
		w.Seal(&h, c.Mem[:h.Size])
		if _, err := w.Disk().WriteAt(c.Mem[:h.Size], h.FilePos); err != nil {
			return err
		}
		n++
	}
	if n == 0 {
		return fmt.Errorf("engine: a commit of %d bytes does not fit into WAL file %s", r.tail[0].size, w.Name())
	}
	r.tail = r.tail[n:]
	return w.Disk().Fdatasync()
}
