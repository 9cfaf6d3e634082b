package offline

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"millrace/engine/format"
)

// Recovery ends a log at its first damaged or missing record. This file finds the intact batches behind that in the WAL;
// repair_append.go adds them to the log if it has no other replica.

// walRecord is a record that recovery has not applied.
type walRecord struct {
	format.Row
	lsn   uint64
	spans []walSpan // where the batch is; nil if it is damaged
}

// walSpan is a batch, or a part of a large one.
type walSpan struct {
	path   string
	pos    int64
	length uint32
}

func (k *walRecord) next() int64 { return k.Base + int64(k.LastDelta) + 1 }

// size returns the bytes of the record's batch, or 0 if that is damaged.
func (k *walRecord) size() (n int64) {
	for _, span := range k.spans {
		n += int64(span.length)
	}
	return n
}

// rescue is what the WAL has of one log, usually a quarantined one.
type rescue struct {
	st      *checkedState
	after   uint64      // the sequence above which records are collected
	records []walRecord // by sequence

	// The results of resolve.
	batches    []rescuedBatch
	start, end int64
	epoch      int32
	seq        uint64
	complete   bool // nothing can have followed the last record
}

// rescuedBatch is a batch, after which the log ends at next(). The offsets from lostFrom up to its own are lost.
type rescuedBatch struct {
	*walRecord
	lostFrom int64
}

// rescues returns a rescue for each quarantined log, by log id.
func (r *repair) rescues(c *checker) (map[uint64]*rescue, error) {
	all := make(map[uint64]*rescue)
	for shard, floor := range c.floors {
		logs := make(map[uint64]*rescue)
		for id, st := range c.logs {
			if st.Shard == shard && !st.dropped && st.Quarantine != "" {
				logs[id] = &rescue{st: st, after: st.seq}
			}
		}
		if len(logs) == 0 {
			continue
		}
		lastGap, err := r.x.collectRecords(shard, floor, logs)
		if err != nil {
			return nil, err
		}
		for id, s := range logs {
			s.resolve(lastGap)
			all[id] = s
		}
	}
	return all, nil
}

// collectRecords reads all WAL files of a shard, free and held ones too. It returns the LSN behind the last commit that is lost.
func (x *inspector) collectRecords(shard int, floor uint64, logs map[uint64]*rescue) (lastGap uint64, err error) {
	files, err := x.openWAL(shard)
	if err != nil {
		return 0, err
	}
	defer closeWAL(files)
	held, err := x.openHeld(shard)
	defer closeWAL(held)
	if err != nil {
		return 0, err
	}
	used := slices.DeleteFunc(slices.Concat(files, held), func(f *inspectedWAL) bool { return f.generation == 0 })
	slices.SortStableFunc(used, func(a, b *inspectedWAL) int { return cmp.Compare(a.generation, b.generation) })
	used = slices.CompactFunc(used, func(a, b *inspectedWAL) bool { return a.generation == b.generation })
	var large largeBatch
	for i, limit := range walLimits(used) {
		f := used[i]
		end, err := f.walk(limit, floor, func(k *inspectedCommit) error {
			if k.lostTo != 0 {
				lastGap, k = max(lastGap, k.lostTo), x.cutCommit(f, k)
			}
			for j := range k.rows {
				if s := logs[k.rows[j].LogID]; s != nil {
					s.take(f, k, j, &large)
				}
			}
			return nil
		})
		if err != nil {
			return 0, err
		}
		if end.hidden || limit == 0 && end.next <= floor {
			lastGap = max(lastGap, end.next)
		}
	}
	return lastGap, nil
}

// cutCommit returns the commit at a gap if the file was cut behind its rows, and otherwise the gap.
func (x *inspector) cutCommit(f *inspectedWAL, gap *inspectedCommit) *inspectedCommit {
	rest := max(f.size, f.oddSize) - gap.pos
	if f.headOK[1] || rest <= 0 || rest >= format.MaxCommitBytes {
		return gap
	}
	b, err := x.readSpan(walSpan{f.path, gap.pos, uint32(rest)})
	h, problem := format.PeekCommit(b)
	if err != nil || problem != format.CommitOK || h.LSN != gap.head.LSN || int(h.Size) <= len(b) {
		return gap
	}
	if b = append(b, make([]byte, int(h.Size)-len(b))...); h.CheckHeader(b, &f.salt, gap.pos, f.generation) != format.CommitOK {
		return gap
	}
	k := f.commit(gap.pos, h, b)
	k.readRows(b[format.CommitHeaderBytes:])
	return k
}

// openHeld opens the WAL files that an opening has held for the records of quarantined logs.
func (x *inspector) openHeld(shard int) (files []*inspectedWAL, err error) {
	if claim, err := x.claimWAL(shard); err != nil || claim.foreign != nil {
		return nil, err
	}
	dir, err := format.WALDir(x.fs, x.path(format.ShardDir(shard)))
	if err != nil {
		return nil, err
	}
	names, err := x.fs.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, name := range names {
		if format.IsHeldFile(name) {
			f, err := x.openWALFile(shard, dir, name)
			if err != nil {
				return files, err
			}
			files = append(files, f)
		}
	}
	return files, nil
}

// largeBatch is the batch whose parts are being read.
type largeBatch struct {
	run   format.PartRun
	spans []walSpan
}

// take notes row i of a commit. It replaces the records from its sequence on, because an earlier repair may have ended the log
// before them.
func (s *rescue) take(f *inspectedWAL, k *inspectedCommit, i int, large *largeBatch) {
	row, bad := &k.rows[i], k.bad != nil && k.bad[i] != ""
	record, span := walRecord{Row: *row, lsn: k.head.LSN}, walSpan{f.path, k.pos + int64(row.Pos), row.Length}
	switch {
	case row.Kind == format.RecordPart:
		if row.Base == 0 {
			large.spans = nil
		}
		if !bad {
			large.run.Take(row, k.head.LSN, k.payload(row), false)
			large.spans = append(large.spans, span)
		} else {
			large.run.Take(row, k.head.LSN, nil, true)
		}
		return
	case row.Kind == format.RecordWhole:
		if _, err := large.run.Join(row); err == nil {
			record.spans = large.spans
		}
	case row.Kind == format.RecordAppend && !bad:
		record.spans = []walSpan{span}
	}
	for n := len(s.records); n > 0 && s.records[n-1].Seq >= row.Seq; n-- {
		s.records = s.records[:n-1]
	}
	if row.Seq > s.after {
		s.records = append(s.records, record)
	}
}

// skipApplied drops the records up to the last truncation or reset that the segments have behind them. A rebuilt entry has no
// sequence, so the record of its last batch shows how far the segments have got.
func (s *rescue) skipApplied() {
	last, cut, applied := &s.st.lastBatch, 0, 0
	if !s.st.rebuilt() || last.NumRecords == 0 {
		return
	}
	for i, k := range s.records {
		switch k.Kind {
		case format.RecordTruncate, format.RecordReset, format.RecordSeed:
			cut = i + 1
		case format.RecordAppend, format.RecordWhole, format.RecordInPlace:
			if k.is(last) {
				applied = cut
			}
		default: // the others change no batch
		}
	}
	start := int64(0)
	for _, k := range s.records[:applied] {
		switch k.Kind {
		case format.RecordStartOffset, format.RecordReset:
			start = k.Base
		case format.RecordSeed:
			start = 0 // its offset is the local start
		default:
		}
	}
	s.records, s.start = s.records[applied:], max(s.start, min(start, last.BaseOffset))
}

// skipToEmpty drops the records up to the last reset that leaves a rebuilt log as it is: empty, at the same offset. Such a log has no
// batch for skipApplied to go by.
func (s *rescue) skipToEmpty() {
	if !s.st.rebuilt() || s.st.first() != s.st.End {
		return
	}
	for i, k := range slices.Backward(s.records) {
		if k.Base == s.st.End && (k.Kind == format.RecordSeed || k.Kind == format.RecordReset && k.Base == s.st.Start) {
			s.records, s.seq = s.records[i+1:], k.Seq
			return
		}
	}
}

// resolve replays the records. It stops at one that takes back what the log's segments have, or that shows a lost truncation.
func (s *rescue) resolve(lastGap uint64) {
	s.start, s.end, s.seq = s.st.Start, s.st.End, s.st.seq
	s.skipApplied()
	s.skipToEmpty()
	newest, _ := s.st.epochs.Latest()
	missing := false // records are missing since the last batch
	for i := range s.records {
		k := &s.records[i]
		missing = missing || k.Seq != s.seq+1
		switch k.Kind {
		case format.RecordAppend, format.RecordWhole, format.RecordInPlace:
			if s.st.rebuilt() && len(s.batches) == 0 && k.next() <= s.end {
				break // the entry was rebuilt from segments that have the batch
			}
			if k.Base < s.end || k.LeaderEpoch < newest.Epoch {
				s.batches = slices.DeleteFunc(s.batches, func(b rescuedBatch) bool { return b.next() > k.Base })
				s.endAtLastBatch()
				return
			}
			b := rescuedBatch{k, k.Base}
			if missing {
				b.lostFrom = s.end
			}
			s.batches, s.end, newest.Epoch, missing = append(s.batches, b), k.next(), k.LeaderEpoch, false
		case format.RecordTruncate:
			s.batches = slices.DeleteFunc(s.batches, func(b rescuedBatch) bool { return b.next() > k.Base })
			if s.endAtLastBatch(); k.Base < s.end {
				return
			}
		case format.RecordReset, format.RecordSeed:
			s.batches = nil
			s.endAtLastBatch()
			return
		case format.RecordStartOffset:
			s.start = max(s.start, k.Base)
		default: // the others change no batch
		}
		s.seq, s.epoch = k.Seq, max(s.epoch, k.LeaderEpoch)
		s.complete = i == len(s.records)-1 && !missing && k.lsn >= lastGap
	}
}

func (s *rescue) endAtLastBatch() {
	if s.end = s.st.End; len(s.batches) > 0 {
		s.end = s.batches[len(s.batches)-1].next()
	}
}

// holes returns the offsets that are lost below the new end.
func (s *rescue) holes() (list []OffsetRange) {
	for _, b := range s.batches {
		hole := OffsetRange{b.lostFrom, b.Base}
		if b.spans == nil {
			hole.To = b.next()
		}
		if n := len(list); n > 0 && list[n-1].To == hole.From {
			list[n-1].To = hole.To
		} else if hole.From < hole.To {
			list = append(list, hole)
		}
	}
	return list
}
