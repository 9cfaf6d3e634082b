package engine

import (
	"errors"
	"slices"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/wal"
	"millrace/internal/disabledrules"
)

// Replay applies nothing to a quarantined log, and the rounds that follow would free the WAL files with its intact records. So such a
// file is held: it gets a second name, under which log repair finds it, and the WAL deletes its own name instead of using it again.

// noteSkipped marks the file that is being read if replay has left a record of it out.
func (r *recovery) noteSkipped(row *format.Row) {
	if l := r.logs[row.LogID]; l != nil && l.quarantine != "" && row.Seq > l.seq && !disabledrules.SkippedRecordsFreed {
		r.reading.SetHeld(true)
	}
}

// holdSkipped gives the marked files their second names. If no log needs them any more, it deletes all such names.
func (r *recovery) holdSkipped() error {
	s := r.s
	names, err := s.e.fs.ReadDir(s.walDir)
	if err != nil {
		return err
	}
	r.noteOrphans(names)
	needed := s.hasQuarantined() || s.checkpointer.hasOrphans
	for _, w := range r.used {
		name := format.HeldFile(w.Generation())
		linked := slices.Contains(names, name)
		if w.SetHeld(needed && !w.Damaged() && (w.Held() || linked)); !w.Held() || linked {
			continue
		}
		if err := s.e.fs.Link(s.walPath(w.Name()), s.walPath(name)); err != nil {
			r.damage(w, -1, "it has records of a quarantined log") // a damaged file stays too
		}
	}
	if s.checkpointer.holds = needed; needed {
		return nil
	}
	return s.deleteHeld()
}

// noteOrphans sets hasOrphans. Later openings do not replay those records, and learn of them from an empty held file of generation 0.
func (r *recovery) noteOrphans(names []string) {
	s, mark := r.s, format.HeldFile(0)
	marked := slices.Contains(names, mark)
	s.checkpointer.hasOrphans = len(r.orphans) > 0 || marked && slices.ContainsFunc(r.used, func(w *wal.File) bool { return w.Damaged() })
	if s.checkpointer.hasOrphans && !marked {
		if err := disk.WriteFileAtomic(s.e.fs, s.walPath(mark), nil); err != nil {
			s.e.o.Warn("%v; the next start may delete the damaged WAL files", err)
		}
	}
}

// hasQuarantined reports whether a log of the shard is quarantined, and no checkpoint has its Drop.
func (s *Shard) hasQuarantined() bool {
	return slices.ContainsFunc(s.e.logsOf(s), func(l *Log) bool { return l.Quarantined() != "" })
}

func (s *Shard) deleteHeld() error {
	names, err := s.e.fs.ReadDir(s.walDir)
	for _, name := range names {
		if format.IsHeldFile(name) {
			err = errors.Join(err, s.e.fs.Remove(s.walPath(name)))
		}
	}
	return err
}

// deleteHealed deletes the damaged and held WAL files of a cluster's node, once the broker has healed or replaced every log that they concern.
func (cp *checkpointer) deleteHealed() {
	s := cp.s
	s.mu.Lock()
	damaged := s.wal.HasDamaged() // only this thread changes the list
	s.mu.Unlock()
	if !s.e.o.Heals || !damaged && !cp.holds || cp.hasOrphans || s.hasQuarantined() {
		return
	}
	if slices.ContainsFunc(s.e.logsOf(s), func(l *Log) bool { return len(l.DamageAtOpening()) > 0 }) {
		return // a damaged file may have all that is left of a batch
	}
	s.mu.Lock()
	files := s.wal.TakeDamaged()
	cp.holds = false
	s.mu.Unlock()
	s.walFolder.Delete(files...)
	if err := s.deleteHeld(); err != nil {
		s.e.o.Warn("%v", err)
	}
}
