package engine

import (
	"syscall"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/disk/simdisk"
	"millrace/engine/format"

	"millrace/engine/disk"
	"millrace/engine/internal/segments"
)

// beginEmptySegment lets a full disk refuse the first batch of a segment.
func (s *compactionSim) beginEmptySegment(base int64) {
	raw, _ := testBatch(1, string(make([]byte, 2*format.BlockSize)), 0)
	batch.SetBaseOffset(raw, base)
	s.disk.SetFaults(func(simdisk.Op) simdisk.Fault { return simdisk.Fault{Err: syscall.ENOSPC} })
	n, _, err := s.e.shards[0].moves.mover.out.Append(s.l.stable, []segments.Batch{{Bytes: raw}}, segments.Limits{})
	s.disk.SetFaults(nil)
	if g := s.l.stable.Active(); n != 0 || !disk.NoSpace(err) || g.Segment == nil || g.Base != base {
		s.fatal("%d batches are in the segment %+v: %v", n, g, err)
	}
}

// TestCheckpointOfASegmentWithoutBatches: on a full disk a segment was begun behind a hole and got nothing. The directory must open with
// what a checkpoint says of it.
func TestCheckpointOfASegmentWithoutBatches(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.giveAt(0, 3)
	s.pump()
	m := s.e.shards[0].moves.mover
	if err := m.out.Seal(s.l.stable); err != nil {
		t.Fatal(err)
	}
	s.beginEmptySegment(5)
	s.round()
	s.kill()
	defer s.e.Abandon()
	if end := s.l.AppendedEnd(); end != 3 {
		t.Fatalf("the log ends at %d", end)
	}
}

// TestReadBeforeASegmentWithoutBatches: what the full disk kept out of such a segment is in the ring.
func TestReadBeforeASegmentWithoutBatches(t *testing.T) {
	s := newCompactionSim(t, 1)
	defer s.e.Abandon()
	s.giveAt(5, 3)
	s.beginEmptySegment(5)
	spans, info, err := s.l.Read(ReadRequest{Offset: 2, UpTo: 8, MaxBytes: 1, MinOne: true, MayBlock: true}, nil)
	if err != nil || len(spanBytes(t, spans)) == 0 || info.NextOffset != 8 {
		t.Fatalf("%d bytes, next offset %d, %v", info.Bytes, info.NextOffset, err)
	}
}
