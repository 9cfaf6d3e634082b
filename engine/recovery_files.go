package engine

import (
	"fmt"
	"maps"
	"slices"

	"millrace/engine/internal/segments"
)

// verifyFiles checks that the files that the checkpoint names exist and are long enough. Their content is checked when it is read.
//
// A log that misses a sealed segment still gets the records of the WAL. Then it is quarantined, by each opening until the file is
// back or repaired.
// Without its active segment a log has no place for these records: it is quarantined as of its checkpoint.
// With Options.Heals neither is quarantined, and the records go to their places in a new file.
func (r *recovery) verifyFiles() error {
	for _, id := range slices.Sorted(maps.Keys(r.logs)) {
		l := r.logs[id]
		for _, g := range l.stable.View().Segments {
			if err := r.verifyFile(l, g); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *recovery) verifyFile(l *Log, g segments.Info) error {
	problem, err := g.CheckFile()
	if problem == "" {
		return err
	}
	report := &r.s.e.report
	report.Damage = append(report.Damage, CorruptionError{File: g.Path(), Pos: -1, Reason: problem})
	reason := fmt.Sprintf("%s: %s", g.Name(), problem)
	g.MarkIncomplete()
	if g.Sealed || r.s.e.o.Heals {
		r.holed[l.id] = reason
		return nil
	}
	r.quarantine(l, reason)
	return nil
}
