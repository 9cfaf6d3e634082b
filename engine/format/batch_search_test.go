package format

import (
	"bytes"
	"encoding/binary"
	"testing"

	"millrace/engine/batch"
)

// TestSkipPassesOnlyTheBatchWithAWrongLength tries every length. Some end where a later batch begins, and one at the end of the segment.
func TestSkipPassesOnlyTheBatchWithAWrongLength(t *testing.T) {
	const batches, lengthPos = 4, 8
	for _, first := range [][]byte{batch.BuildEmpty(0, 1, 0), batch.BuildMarker(0, 0, 7, 0, 0, batch.Commit, 0)} {
		segment := bytes.Clone(first)
		for base := int64(1); base < batches; base++ {
			segment = append(segment, batch.BuildEmpty(base, base+1, 0)...)
		}
		for length := range uint32(len(segment)) {
			binary.BigEndian.PutUint32(segment[lengthPos:], length)
			var s BatchScanner
			s.Reset("segment", bytes.NewReader(segment), 0, batches, int64(len(segment)))
			_, _, err := s.Scan()
			if err != nil {
				err = s.Skip(s.Size)
			}
			if err != nil || s.Pos != int64(len(first)) {
				t.Errorf("length %d: the scan goes on at byte %d, want %d: %v", length, s.Pos, len(first), err)
			}
		}
	}
}
