package engine

import (
	"encoding/binary"
	"fmt"
	"strings"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/wal"
)

// gap reports that commits [from, to) are lost although they had been flushed. Any log may have had records there, so
// all become suspects.
func (r *recovery) gap(w *wal.File, pos int64, from, to uint64, reason string) {
	name := r.s.walDir
	if w != nil {
		name = r.s.walPath(w.Name())
		w.MarkDamaged()
		r.met[w] = true
	}
	reason = fmt.Sprintf("%s: commits %d to %d are lost", reason, from, to-1)
	r.s.e.report.Damage = append(r.s.e.report.Damage, CorruptionError{File: name, Pos: pos, Reason: reason})
	for id, l := range r.logs {
		if l.quarantine == "" && r.suspects[id] == "" {
			r.suspects[id] = reason
		}
	}
}

func (r *recovery) quarantine(l *Log, reason string) {
	if l.quarantine != "" {
		return
	}
	delete(r.suspects, l.id)
	l.quarantine = reason
	l.stable.Quarantine = reason
	l.stable.CheckpointDue.Store(true)
}

// keepDamaged renames the files in which damage was found, so that later openings keep them until a repair sets them
// aside. Files that an earlier opening has renamed are reported each time.
func (r *recovery) keepDamaged() error {
	s := r.s
	renamed := false
	for _, w := range r.used {
		switch {
		case !w.Damaged():
			continue
		case strings.HasSuffix(w.Name(), format.WALDamagedSuffix):
			if !r.met[w] {
				r.damage(w, -1, format.WALDamagedReason)
			}
			continue
		}
		old := s.walPath(w.Name())
		err := s.walFolder.Rename(w, w.Name()+format.WALDamagedSuffix)
		if disk.NoSpace(err) {
			s.e.o.Warn("%s is damaged and could not be renamed: %v; the next start may use it again", old, err)
			continue
		}
		if err != nil {
			return err
		}
		for i := range s.e.report.Damage {
			if d := &s.e.report.Damage[i]; d.File == old {
				d.File = s.walPath(w.Name())
			}
		}
		renamed = true
	}
	if !renamed {
		return nil
	}
	return s.e.syncDir(s.walDir)
}

// quarantineSuspects quarantines the logs that no later record has cleared.
func (r *recovery) quarantineSuspects() {
	for id, reason := range r.suspects {
		if l := r.logs[id]; l != nil && !l.dropped {
			r.quarantine(l, "cannot be proved complete: "+reason)
		}
	}
	for id, reason := range r.holed {
		if l := r.logs[id]; l.quarantine == "" && !r.s.e.o.Heals {
			l.quarantine = reason // not in the checkpoint: the log is healthy again when its file is back
		}
	}
}

// scanResult is what follows a bad commit.
type scanResult struct {
	flushed uint64         // highest LSN that a later valid commit declares flushed
	lsn     uint64         // of the first later valid commit; 0: none
	pos     int64          // where it is
	last    uint64         // LSN of the last one
	torn    bool           // the bad commit has the header of the one that is expected
	trailer *format.Commit // the bad commit itself, read by its trailer
	end     int64          // where the bad commit ends, if trailer
}

// isObsolete reports whether the newest file has nothing more, or only commits that end well before the replay LSN. Files that the
// checkpoint covers wholly may have been deleted, even the newest ones. The newest that is left was free then, and a use of it whose
// header is lost may have overwritten any block.
func (f *scanResult) isObsolete(expected, replay uint64) bool {
	return f.lsn == 0 && f.trailer == nil || max(f.last, expected)+1 < replay
}

// scan looks for valid commits and trailers behind pos, block by block.
func (r *recovery) scan(v *format.WALWindow, w *wal.File, pos int64, expected uint64) (scanResult, error) {
	var found scanResult
	for at := pos; at+format.BlockSize <= v.Size; at += format.BlockSize {
		b, err := v.Get(at, format.BlockSize)
		if err != nil {
			return found, err
		}
		tail := b[format.BlockSize-format.TrailerBytes:]
		if h, problem := format.PeekCommit(b); at == pos && problem == format.CommitOK {
			found.torn = h.LSN == expected && h.Generation == w.Generation()
		}
		if h, problem := format.PeekCommit(b); problem == format.CommitOK && at > pos && at+int64(h.Size) <= v.Size && h.LSN > expected {
			full, err := v.Get(at, int(h.Size))
			if err != nil {
				return found, err
			}
			if r.checkHeader(&h, full, w, at) == format.CommitOK {
				found.flushed = max(found.flushed, h.FlushedLSN)
				found.last = max(found.last, h.LSN)
				if found.lsn == 0 {
					found.lsn, found.pos = h.LSN, at
				}
			}
			if tail, err = v.Get(at, format.BlockSize); err != nil {
				return found, err
			}
			tail = tail[format.BlockSize-format.TrailerBytes:]
		}
		if found.trailer == nil {
			if err := r.tryTrailer(v, w, pos, at, expected, tail, &found); err != nil {
				return found, err
			}
		}
	}
	return found, nil
}

// tryTrailer looks whether the block at position at ends with the trailer of the bad commit, and reads the commit by it.
func (r *recovery) tryTrailer(v *format.WALWindow, w *wal.File, pos, at int64, expected uint64, tail []byte, found *scanResult) error {
	le := binary.LittleEndian.Uint64(tail)
	if le != format.TrailerMagic {
		return nil
	}
	// A recycled file is full of old trailers. Read the bytes before this one only if it names the expected commit.
	if binary.LittleEndian.Uint64(tail[16:]) != w.Generation() || binary.LittleEndian.Uint64(tail[24:]) != expected || binary.LittleEndian.Uint64(tail[40:]) != uint64(pos) {
		return nil
	}
	end := at + format.BlockSize
	if end-pos > format.MaxCommitBytes {
		return nil
	}
	b, err := v.Get(pos, int(end-pos))
	if err != nil {
		return err
	}
	h, rowsAt, problem := format.ParseTrailer(b, w.Salt(), end, w.Generation())
	if problem != format.CommitOK || h.LSN != expected || h.FilePos != pos {
		return nil
	}
	c := &format.Commit{Head: h, Mem: append([]byte(nil), b...)}
	c.ReadRows(b[rowsAt:])
	if c, err = r.inPlace.inline(c, true); err != nil {
		return err
	}
	c.Verify()
	found.trailer, found.end = c, end
	found.flushed = max(found.flushed, h.FlushedLSN)
	return nil
}

// salvage handles a damaged commit that had been flushed: it applies what its trailer or its header proves, or reports a gap. It
// returns the position and the LSN to go on with.
func (r *recovery) salvage(v *format.WALWindow, w *wal.File, pos int64, expected, limit uint64, problem format.CommitProblem, found scanResult) (int64, uint64, error) {
	if found.trailer != nil {
		r.damage(w, pos, fmt.Sprintf("commit %d: %s; read by its trailer", expected, problem))
		if expected >= r.replay {
			if err := r.apply(found.trailer); err != nil {
				return 0, 0, err
			}
		}
		r.flushedUpTo(expected) // the commit that says so may be a torn one
		r.next = max(r.next, expected+1)
		return found.end, expected + 1, nil
	}
	if r.s.e.o.Heals { // otherwise the log needs a repair anyway, which reads the commit
		c, _, err := r.readCommit(v, w, pos, expected) // again, because the scan has moved the window
		if err != nil {
			return 0, 0, err
		}
		if c != nil {
			r.damage(w, pos, fmt.Sprintf("commit %d: %s, and its trailer", expected, problem))
			r.flushedUpTo(expected)
			r.next = max(r.next, expected+1)
			return pos + int64(c.Head.Size), expected + 1, r.apply(c)
		}
	}
	to := found.lsn
	next := found.pos
	if to == 0 || (limit != 0 && to > limit) {
		to, next = limit, v.Size
		if limit == 0 {
			to = r.floor + 1
		}
	}
	to = max(to, expected+1)
	if to > r.replay {
		r.gap(w, pos, max(expected, r.replay), to, string(problem))
	} else {
		r.damage(w, pos, fmt.Sprintf("commit %d: %s; covered by the checkpoint", expected, problem))
	}
	r.next = max(r.next, to)
	return next, to, nil
}

// damage reports a damaged place in a WAL file. The file is not used again.
func (r *recovery) damage(w *wal.File, pos int64, reason string) {
	w.MarkDamaged()
	r.met[w] = true
	r.s.e.report.Damage = append(r.s.e.report.Damage, CorruptionError{File: r.s.walPath(w.Name()), Pos: pos, Reason: reason})
}
