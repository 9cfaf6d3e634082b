package offline

import (
	"slices"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/format"
)

// TestOnlyCurrentBatchesAreSalvaged has logs whose segments are intact again at offset 7. A batch's CRC is its record's sequence.
func TestOnlyCurrentBatchesAreSalvaged(t *testing.T) {
	const add, truncate, reset = format.RecordAppend, format.RecordTruncate, format.RecordReset
	type record struct {
		seq  uint32
		kind format.RecordType
		base int64
	}
	for name, c := range map[string]struct {
		entrySeq  uint64 // 0: the entry is rebuilt
		records   []record
		unapplied int
		lostEnd   bool // commits are lost behind the last record
		want      []uint32
	}{
		"up to the entry":             {entrySeq: 2, records: []record{{1, add, 5}, {2, add, 6}, {3, add, 7}}, want: []uint32{1, 2}},
		"truncated":                   {entrySeq: 4, records: []record{{1, add, 5}, {2, add, 6}, {3, truncate, 6}, {4, add, 6}}, want: []uint32{1, 4}},
		"reset":                       {entrySeq: 3, records: []record{{1, add, 5}, {2, reset, 6}, {3, add, 6}}, want: []uint32{3}},
		"a truncation may be missing": {entrySeq: 4, records: []record{{1, add, 5}, {4, add, 6}}, want: []uint32{4}},
		"the entry is ahead":          {entrySeq: 4, records: []record{{1, add, 5}, {2, add, 6}}},
		"an intact batch follows":     {records: []record{{8, add, 6}, {9, add, 7}}, lostEnd: true, want: []uint32{8, 9}},
		"another batch follows":       {records: []record{{1, add, 6}, {2, add, 7}}, lostEnd: true},
		"up to the end of the WAL":    {records: []record{{1, add, 6}}, want: []uint32{1}},
		"behind all intact batches":   {records: []record{{1, add, 6}, {3, add, 8}}, lostEnd: true, want: []uint32{3}},
		"an unapplied truncation":     {records: []record{{1, add, 5}, {2, add, 6}, {3, truncate, 6}, {4, add, 6}}, unapplied: 4, want: []uint32{1}},
	} {
		intact := batch.Header{BaseOffset: 7, NumRecords: 1, CRC: 9}
		st := &checkedState{CheckedLog: CheckedLog{End: 9}, entry: &format.LogEntry{Seq: c.entrySeq}, seq: c.entrySeq, walked: 8, afterDamage: []batch.Header{intact}}
		var records []walRecord
		for _, r := range c.records {
			records = append(records, walRecord{Row: format.Row{Seq: uint64(r.seq), Kind: r.kind, Base: r.base, CRC: r.seq}})
		}
		lastGap := uint64(0)
		if c.lostEnd {
			lastGap = 1
		}
		var got []uint32
		for _, k := range st.currentBatches(records, c.unapplied, lastGap) {
			got = append(got, k.CRC)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the batches of the records %v, want %v", name, got, c.want)
		}
	}
}

func TestBatchesThatCompactionHasShrunkAreNotSalvaged(t *testing.T) {
	const size = 100
	for bytes, want := range map[int64]int{size - 1: 0, size: 1} {
		st := &checkedState{
			CheckedLog: CheckedLog{Lost: []OffsetRange{{0, 1}}}, seq: 1, damaged: []damagedSegment{{}},
			entry: &format.LogEntry{Segments: []format.SegmentEntry{{Next: 1, Size: bytes, Sealed: true}}},
		}
		st.entry.Epochs.Assign(0, 0)
		c := &checker{bad: new(badFiles)}
		if c.salvage(st, []*walRecord{{spans: []walSpan{{length: size}}}}); len(st.salvage) != want {
			t.Errorf("%d damaged bytes: %d batches of %d bytes are salvaged, want %d", bytes, len(st.salvage), size, want)
		}
	}
}
