package format

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/crc32"

	"millrace/engine/batch"
)

const lengthPos = 8

// TestSkipPassesOnlyTheBatchWithAWrongLength tries every length. Some end where a later batch begins, and one at the end of the segment.
func TestSkipPassesOnlyTheBatchWithAWrongLength(t *testing.T) {
	const batches = 4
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

// withBody returns a batch with a valid CRC whose header is followed by body.
func withBody(base int64, body []byte) []byte {
	b := append(batch.BuildEmpty(base, base+1, 0), body...)
	binary.BigEndian.PutUint32(b[lengthPos:], uint32(len(b)-lengthPos-4))
	binary.BigEndian.PutUint32(b[MagicPos+1:], crc32.Checksum(b[crcCoversFrom:], Castagnoli))
	return b
}

// bodies returns bodies with no, some and only magic bytes.
func bodies(size int) map[string][]byte {
	random := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	return map[string][]byte{"zeros": make([]byte, size), "random": random, "magic": bytes.Repeat([]byte{2}, size)}
}

// skipFirst returns where a scan goes on behind the first of two batches, which must be damaged.
func skipFirst(t testing.TB, s *BatchScanner, segment []byte) int {
	s.Reset("segment", bytes.NewReader(segment), 0, 2, int64(len(segment)))
	if _, _, err := s.Scan(); err == nil {
		t.Fatal("the first batch is intact")
	}
	if err := s.Skip(s.Size); err != nil {
		t.Fatal(err)
	}
	return int(s.Pos)
}

func TestSkipFindsTheEndOfABatchAtTheBorderOfAPiece(t *testing.T) {
	var s BatchScanner
	for name, body := range bodies(2 * crcPieceBytes) {
		for size := len(body) - batch.HeaderSize; size < len(body)-crcCoversFrom; size++ {
			first := withBody(0, body[:size])
			segment := slices.Concat(first, batch.BuildEmpty(1, 2, 0))
			binary.BigEndian.PutUint32(segment[lengthPos:], uint32(len(segment)-lengthPos-4))
			if at := skipFirst(t, &s, segment); at != len(first) {
				t.Errorf("%s: the scan goes on at byte %d, want %d", name, at, len(first))
			}
		}
	}
}

func BenchmarkSkipOfADamagedBatch(b *testing.B) {
	var s BatchScanner
	for name, body := range bodies(1 << 20) {
		segment := append(withBody(0, body), batch.BuildEmpty(1, 2, 0)...)
		segment[len(body)/2] ^= 1
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(body)))
			for b.Loop() {
				skipFirst(b, &s, segment)
			}
		})
	}
}
