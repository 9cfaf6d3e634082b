package offline

import (
	"slices"

	"millrace/engine/batch"
	"millrace/engine/format"
)

// salvageFromWAL reads the WAL's copies of the batches that are damaged in the segments of a rebuilt log. It leaves out those that
// the rebuilt epochs and transactions would have to know, and all if records may have been taken back.
func (s *rescue) salvageFromWAL(x *inspector) error {
	st, room := s.st, format.SalvageBytesMax
	if st.seq != 0 || !s.complete || slices.ContainsFunc(s.records, func(k walRecord) bool { return k.Kind == format.RecordTruncate && k.Base < st.End }) {
		return nil
	}
	for i, k := range s.records {
		if i > 0 && k.Seq != s.records[i-1].Seq+1 {
			st.inWAL = nil // a truncation may be missing
		}
		if k.spans == nil || !slices.ContainsFunc(st.Lost, func(hole OffsetRange) bool { return hole.From <= k.Base && k.next() <= hole.To }) {
			continue
		}
		raw, err := k.read(x)
		if err != nil {
			return err
		}
		epoch, known := st.epochs.EpochAt(k.Base)
		if h, err := batch.ParseHeader(raw); err == nil && len(raw) <= room && !h.IsTransactional() && known && h.LeaderEpoch == epoch {
			st.inWAL, room = append(st.inWAL, format.Salvaged{Header: h, Bytes: raw}), room-len(raw)
		}
	}
	return nil
}

// salvageOf returns the batches of a segment's salvage file, or else of the WAL, that lie in holes of its log.
func (r *repair) salvageOf(st *checkedState, g *format.SegmentEntry) []format.Salvaged {
	all := format.ReadSalvage(r.x.fs, r.x.path(format.LogsName, st.dir, g.FileName("log")))
	if len(all) == 0 {
		all = slices.DeleteFunc(slices.Clone(st.inWAL), func(b format.Salvaged) bool { return b.BaseOffset < g.Base || b.BaseOffset >= g.Next })
	}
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
