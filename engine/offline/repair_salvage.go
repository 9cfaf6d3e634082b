package offline

import (
	"slices"

	"millrace/engine/format"
)

// salvageOf returns the batches of a segment's salvage file that lie in holes of its log.
func (r *repair) salvageOf(st *checkedState, g *format.SegmentEntry) []format.Salvaged {
	all := format.ReadSalvage(r.x.fs, r.x.path(format.LogsName, st.dir, g.FileName("log")))
	if len(all) == 0 {
		return nil
	}
	if markers, err := r.lostMarkers(st, st.entry); err != nil || len(markers) > 0 {
		return nil // a marker that is written again may need any offset of a hole
	}
	return slices.DeleteFunc(all, func(b format.Salvaged) bool {
		for _, hole := range st.Lost {
			if hole.From <= b.BaseOffset && b.NextOffset() <= min(hole.To, g.Next) {
				return false
			}
		}
		return true
	})
}

// unsalvaged returns what a log loses of its holes.
func (r *repair) unsalvaged(st *checkedState) (lost []LostRange) {
	var saved [][2]int64
	for _, d := range st.damaged {
		for _, b := range r.salvageOf(st, &st.entry.Segments[d.segment]) {
			saved = append(saved, [2]int64{b.BaseOffset, b.NextOffset()})
		}
	}
	for _, hole := range st.Lost {
		from := hole.From
		for ; len(saved) > 0 && saved[0][0] < hole.To; from, saved = saved[0][1], saved[1:] {
			if from < saved[0][0] {
				lost = append(lost, st.lost(from, saved[0][0], true))
			}
		}
		if from < hole.To {
			lost = append(lost, st.lost(from, hole.To, true))
		}
	}
	return lost
}

// bridge extends the segment to offset end with the salvaged batches, and fills what they leave.
func (w *segmentCopy) bridge(e *format.LogEntry, end int64) error {
	for ; len(w.salvage) > 0 && w.salvage[0].NextOffset() <= end; w.salvage = w.salvage[1:] {
		b := &w.salvage[0]
		if err := w.fill(e, b.BaseOffset); err != nil {
			return err
		}
		if err := w.add(b.Bytes, &b.Header); err != nil {
			return err
		}
	}
	return w.fill(e, end)
}
