package offline

import (
	"testing"

	"millrace/engine/batch"
	"millrace/engine/format"
)

// TestRescueOfARebuiltLogGoesPastWhatItsSegmentsHaveBehindThem has two batches at offset 5 in the WAL, and one of them in the segments.
func TestRescueOfARebuiltLogGoesPastWhatItsSegmentsHaveBehindThem(t *testing.T) {
	const takenBack, current = 1, 2 // their CRCs
	for cut, wantStart := range map[format.RecordType]int64{format.RecordTruncate: 3, format.RecordReset: 5, format.RecordSeed: 0} {
		for crc, wantEnd := range map[uint32]int64{takenBack: 6, current: 7} {
			s := rescue{st: &checkedState{CheckedLog: CheckedLog{End: 6}, lastBatch: batch.Header{BaseOffset: 5, NumRecords: 1, CRC: crc}}}
			for _, row := range []format.Row{
				{Seq: 6, Kind: format.RecordStartOffset, Base: 3},
				{Seq: 7, Kind: format.RecordAppend, Base: 5, CRC: takenBack},
				{Seq: 8, Kind: cut, Base: 5},
				{Seq: 9, Kind: format.RecordAppend, Base: 5, CRC: current},
				{Seq: 10, Kind: format.RecordAppend, Base: 6},
			} {
				s.records = append(s.records, walRecord{Row: row, spans: []walSpan{{}}})
			}
			if s.resolve(0); s.end != wantEnd || s.complete != (crc == current) || len(s.holes()) > 0 {
				t.Errorf("%v, batch %d in the segments: the log ends at %d, want %d; complete: %t; holes: %v", cut, crc, s.end, wantEnd, s.complete, s.holes())
			}
			if crc == current && s.start != wantStart {
				t.Errorf("%v: the log starts at %d, want %d", cut, s.start, wantStart)
			}
		}
	}
}

// TestRescueOfAnEmptyRebuiltLogGoesPastItsReset has two resets to offset 5 in the WAL, and a gap of compaction behind the second.
func TestRescueOfAnEmptyRebuiltLogGoesPastItsReset(t *testing.T) {
	for name, c := range map[string]struct {
		cut     format.RecordType
		log     CheckedLog
		rescued bool
	}{
		"reset":        {format.RecordReset, CheckedLog{Start: 5, End: 5}, true},
		"seed":         {format.RecordSeed, CheckedLog{LocalStart: 5, End: 5}, true},
		"has batches":  {format.RecordSeed, CheckedLog{Start: 4, End: 5}, false},
		"has objects":  {format.RecordReset, CheckedLog{LocalStart: 5, End: 5}, false},
		"other offset": {format.RecordReset, CheckedLog{Start: 6, End: 6}, false},
	} {
		s := rescue{st: &checkedState{CheckedLog: c.log}}
		for _, row := range []format.Row{
			{Seq: 6, Kind: c.cut, Base: 5},
			{Seq: 7, Kind: format.RecordAppend, Base: 5},
			{Seq: 8, Kind: c.cut, Base: 5},
			{Seq: 9, Kind: format.RecordAppend, Base: 7},
		} {
			s.records = append(s.records, walRecord{Row: row, spans: []walSpan{{}}})
		}
		batches, end := 0, c.log.End
		if c.rescued {
			batches, end = 1, 8
		}
		if s.resolve(0); len(s.batches) != batches || s.start != c.log.Start || s.end != end || s.complete != c.rescued || len(s.holes()) > 0 {
			t.Errorf("%s: %d batches in [%d, %d); complete: %t; holes: %v", name, len(s.batches), s.start, s.end, s.complete, s.holes())
		}
	}
}
