package offline

import (
	"slices"

	"millrace/engine/batch"
	"millrace/engine/format"
)

// The WAL keeps a batch until its file is used again, also a batch that a truncation has taken back or that compaction has removed.
// This file finds the batches in the WAL that are copies of damaged ones.

// salvageFromWAL sets the salvage of the logs whose damaged segments are written again. It must run before the engine opens the
// directory, because that overwrites free WAL files.
func (r *repair) salvageFromWAL(c *checker, rescues map[uint64]*rescue) error {
	for shard, floor := range c.floors {
		logs := make(map[uint64]*rescue)
		for id, st := range c.logs {
			if st.Shard == shard && len(st.Lost) > 0 && (r.o.SearchWAL || st.rebuilt()) && !r.leaves(c, st) && !r.replicated(st) {
				logs[id] = &rescue{st: st}
			}
		}
		if len(logs) == 0 {
			continue
		}
		lastGap, err := r.x.collectRecords(shard, floor, logs)
		if err != nil {
			return err
		}
		for id, s := range logs {
			unapplied := 0
			if s.st.rebuilt() && rescues[id] != nil {
				unapplied = len(rescues[id].records)
			}
			c.salvage(s.st, s.st.currentBatches(s.records, unapplied, lastGap))
		}
	}
	return nil
}

// rebuilt reports whether the log's entry was made from its segments, and so lacks the sequence of its newest record.
func (st *checkedState) rebuilt() bool { return st.seq == 0 }

// currentBatches returns the batches among a log's records that were not taken back, in order. A batch is current if the records
// behind it are complete up to the log's entry, to a batch that is intact in the segments, or to the end of the WAL. Behind the last
// intact batch of a rebuilt log it is enough that no record takes it back, as in a rescue.
//
// The segments of a rebuilt log may lack the effects of its last unapplied records.
func (st *checkedState) currentBatches(records []walRecord, unapplied int, lastGap uint64) (current []*walRecord) {
	var h history
	diverged := false // the segments may have other batches than the records from here on
	for i := range records {
		k := &records[i]
		if i > 0 && k.Seq != records[i-1].Seq+1 {
			h.unbroken = len(h.batches)
		}
		if !st.rebuilt() && k.Seq > st.entry.Seq {
			break
		}
		mayDiverge := i >= len(records)-unapplied
		switch k.Kind {
		case format.RecordAppend, format.RecordWhole, format.RecordInPlace:
			if h.cut(k.Base); !diverged {
				h.batches = append(h.batches, provedBatch{walRecord: k})
			}
			if k.is(&st.lastBatch) || slices.ContainsFunc(st.afterDamage, func(b batch.Header) bool { return k.is(&b) }) {
				h.prove()
			}
		case format.RecordTruncate:
			h.cut(k.Base)
			diverged = diverged || mayDiverge && k.Base < st.End
		case format.RecordReset, format.RecordSeed:
			h = history{}
			diverged = diverged || mayDiverge
		default: // the others change no batch
		}
		if st.rebuilt() && i == len(records)-1 && k.lsn >= lastGap || k.Seq == st.entry.Seq {
			h.prove()
		}
	}
	for _, b := range h.batches {
		if b.proved || st.rebuilt() && b.Base >= st.walked {
			current = append(current, b.walRecord)
		}
	}
	return current
}

// is reports whether the record has the batch with this header.
func (k *walRecord) is(h *batch.Header) bool {
	return h.NumRecords > 0 && k.Base == h.BaseOffset && k.LeaderEpoch == h.LeaderEpoch && k.CRC == h.CRC
}

// history has the batches that a log's records leave. No record is missing since batches[unbroken].
type history struct {
	batches  []provedBatch
	unbroken int
}

type provedBatch struct {
	*walRecord
	proved bool
}

// cut removes the batches that reach beyond end.
func (h *history) cut(end int64) {
	n := len(h.batches)
	for n > 0 && h.batches[n-1].next() > end {
		n--
	}
	h.batches, h.unbroken = h.batches[:n], min(h.unbroken, n)
}

// prove marks the batches since the last missing record.
func (h *history) prove() {
	for i := h.unbroken; i < len(h.batches); i++ {
		h.batches[i].proved = true
	}
}

// salvage gives a log those of its current batches that are intact, and fit between the intact parts of a damaged segment.
func (c *checker) salvage(st *checkedState, current []*walRecord) {
	epoch := int32(-1) // of the last salvaged batch
	for _, d := range st.damaged {
		g := &st.entry.Segments[d.segment]
		before := wholeRun{next: g.Base}
		for _, run := range append(slices.Clip(d.whole), wholeRun{pos: g.Size, base: g.Next}) {
			inside := slices.DeleteFunc(slices.Clone(current), func(k *walRecord) bool { return k.Base < before.next || k.next() > run.base })
			if st.rebuilt() || !c.mayBeCompacted(st, g, inside, run.pos-before.end) {
				for _, k := range inside {
					if c.staysReadable(k) && k.LeaderEpoch >= epoch && st.fitsEpochs(k) && st.lacks(k) {
						st.salvage, epoch = append(st.salvage, salvaged{OffsetRange: OffsetRange{k.Base, k.next()}, record: k}), k.LeaderEpoch
					}
				}
			}
			before = run
		}
	}
}

// mayBeCompacted reports whether compaction may have removed records of some batches from a damaged part of a segment, which has so
// many bytes. These batches could bring back deleted keys.
func (c *checker) mayBeCompacted(st *checkedState, g *format.SegmentEntry, batches []*walRecord, bytes int64) bool {
	for _, k := range batches {
		bytes -= k.size()
	}
	switch {
	case g.Kept.First != 0 || bytes == 0: // compaction writes no stubs
		return false
	case bytes < 0 || !g.Sealed:
		return bytes < 0
	}
	index, err := c.x.readIndexFile(st.dir, g) // the WAL has only some of the batches
	return err != nil || index == nil || index.Cleaned != 0
}

// staysReadable reports whether a batch is intact, in files that the repair does not set aside before it writes the segments.
func (c *checker) staysReadable(k *walRecord) bool {
	return k.spans != nil && !slices.ContainsFunc(k.spans, func(s walSpan) bool { return c.bad.unusable[s.path] })
}

// fitsEpochs reports whether a batch has the leader epoch of its offset. A rebuilt entry knows only the epochs around the damage.
func (st *checkedState) fitsEpochs(k *walRecord) bool {
	epoch, known := st.entry.Epochs.EpochAt(max(k.Base, st.entry.Start))
	if !st.rebuilt() {
		return known && k.LeaderEpoch == epoch
	}
	later := func(b batch.Header) bool { return b.BaseOffset > k.Base && b.LeaderEpoch < k.LeaderEpoch }
	return (!known || k.LeaderEpoch >= epoch) && !slices.ContainsFunc(st.afterDamage, later)
}

// lacks reports whether a batch ends in a hole of the log. It may begin below the log start.
func (st *checkedState) lacks(k *walRecord) bool {
	return slices.ContainsFunc(st.Lost, func(hole OffsetRange) bool { return hole.From < k.next() && k.next() <= hole.To })
}
