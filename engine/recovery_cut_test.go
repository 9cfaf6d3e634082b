package engine

import (
	"bytes"
	"errors"
	"strings"
	"syscall"
	"testing"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/disk/simdisk"
)

// given is a batch as a leader sends it.
func given(base int64, records int) []byte {
	b := batch.NewBuilder(base, 0)
	for range records {
		b.Append(0, []byte("k"), []byte("value"), nil)
	}
	return b.Build()
}

// giveAt appends a batch at base; between the log's end and that is a hole.
func (s *compactionSim) giveAt(base int64, records int) {
	s.t.Helper()
	if err := s.l.AppendAt(s.l.AppendedEnd(), given(base, records), -1); err != nil {
		s.fatal("append at %d: %v", base, err)
	}
}

// kill ends the process and opens the directory again.
func (s *compactionSim) kill() {
	s.t.Helper()
	s.disk.Kill()
	s.e.release()
	s.start()
}

// TestCutInAHoleKeepsItsEnd: the batch behind the hole was never moved to a segment, so that the last one there ends before the cut.
func TestCutInAHoleKeepsItsEnd(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.giveAt(0, 3)
	s.pump()
	s.giveAt(5, 3)
	if err := s.l.Truncate(5, 0); err != nil {
		t.Fatal(err)
	}
	s.round()
	s.kill()
	defer s.e.Abandon()
	if end := s.l.AppendedEnd(); end != 5 {
		t.Fatalf("the log was cut at 5, now it ends at %d", end)
	}
}

// TestReadBeforeACutThatIsNotMovedYet: after a recovery the segments may still have the batch that a cut has taken away. A reader in front
// of it goes on with what came in its place.
func TestReadBeforeACutThatIsNotMovedYet(t *testing.T) {
	for _, end := range []int64{5, 6} { // in front of the batch, and in it
		s := newCompactionSim(t, 1)
		s.giveAt(0, 3)
		s.giveAt(5, 3)
		s.pump()
		if err := s.l.Truncate(end, 0); err != nil {
			t.Fatal(err)
		}
		s.giveAt(end, 1)
		s.flush()
		s.kill()
		if len(s.l.ops) == 0 {
			t.Fatal("the cut is done already: this tests nothing")
		}
		for at := int64(3); at <= end; at++ {
			spans, info, err := s.l.Read(ReadRequest{Offset: at, UpTo: end + 1, MaxBytes: 1, MinOne: true, MayBlock: true}, nil)
			if err != nil || len(spanBytes(t, spans)) == 0 || info.NextOffset != end+1 {
				t.Errorf("cut at %d: read at %d: %d bytes, next offset %d, %v", end, at, info.Bytes, info.NextOffset, err)
			}
		}
		s.e.Abandon()
	}
}

// TestHighWatermarkOfACutDoesNotComeBack: what a log has in place of the records that were cut off is not replicated because they were.
func TestHighWatermarkOfACutDoesNotComeBack(t *testing.T) {
	for name, cut := range map[string]func(*Log) error{
		"truncate": func(l *Log) error { return l.Truncate(5, 0) },
		"reset":    func(l *Log) error { return l.Reset(5) },
	} {
		s := newCompactionSim(t, 1)
		s.giveAt(0, 5)
		s.giveAt(5, 5)
		s.l.SetHighWatermarkHint(10)
		s.giveAt(10, 1)
		if err := cut(s.l); err != nil {
			t.Fatal(err)
		}
		s.l.SetHighWatermarkHint(5)
		s.giveAt(5, 10)
		s.flush()
		s.kill()
		if hw := s.l.HighWatermarkHint(); hw != 5 {
			t.Errorf("%s: the high watermark was 5, now it is %d", name, hw)
		}
		s.e.Abandon()
	}
}

// TestHighWatermarkOfLostRecordsDoesNotComeBack: a checkpoint says how far the log was replicated, also where a power cut takes the records before
// they are flushed. Those that come in their place are not replicated because the lost ones were.
func TestHighWatermarkOfLostRecordsDoesNotComeBack(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.giveAt(0, 5)
	s.flush()
	s.giveAt(5, 5)
	s.l.SetHighWatermarkHint(10)
	if _, err := s.e.shards[0].checkpointer.round(^uint64(0)); err != nil {
		t.Fatal(err)
	}
	s.disk.Crash(simdisk.Policy{})
	s.kill()
	if end := s.l.AppendedEnd(); end != 5 {
		t.Fatalf("the log ends at %d: this tests nothing", end)
	}
	s.l.SetHighWatermarkHint(5)
	s.giveAt(5, 10)
	s.flush()
	s.kill()
	defer s.e.Abandon()
	if hw := s.l.HighWatermarkHint(); hw != 5 {
		t.Errorf("the high watermark was 5, now it is %d", hw)
	}
}

// TestEpochOfACutIsKept: a replica that has cut its log for a leader takes nothing from an older one, also after a restart.
func TestEpochOfACutIsKept(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.giveAt(0, 3)
	s.giveAt(3, 3)
	if err := s.l.Truncate(3, 7); err != nil {
		t.Fatal(err)
	}
	s.round()
	s.kill()
	defer s.e.Abandon()
	if epoch := s.l.LeaderEpoch(); epoch != 7 {
		t.Fatalf("epoch %d was known, now it is %d", 7, epoch)
	}
}

// TestTimeOfACutBatchIsNotFound: the segments may still have the batch that a cut went through.
func TestTimeOfACutBatchIsNotFound(t *testing.T) {
	s := newCompactionSim(t, 1)
	for i, time := range []int64{100, 200} {
		b := batch.NewBuilder(int64(2*i), 0)
		b.Append(time, nil, []byte("value"), nil)
		b.Append(time, nil, []byte("value"), nil)
		if err := s.l.AppendAt(s.l.AppendedEnd(), b.Build(), -1); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			s.pump()
			if err := s.l.Truncate(1, 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	s.flush()
	s.kill()
	defer s.e.Abandon()
	if offset, time, _, ok, err := s.l.OffsetForTimestamp(100); err != nil || !ok || offset != 2 || time != 200 {
		t.Fatalf("found offset %d of time %d (%v, %v)", offset, time, ok, err)
	}
}

// TestIndexOfCutBatchesIsNotTaken: a segment was sealed, and no checkpoint knows it when the process ends. The next one cuts batches off, seals
// the same segment with others in their place, and has no room for an index.
func TestIndexOfCutBatchesIsNotTaken(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.cfg.IndexIntervalBytes = 1
	s.l.SetConfig(s.cfg)
	s.giveAt(0, 1)
	s.pump()
	seal := func(records int) {
		t.Helper()
		for range 20 {
			s.giveAt(s.l.AppendedEnd(), records)
		}
		s.flush()
		m := s.e.shards[0].moves.mover
		if err := errors.Join(m.moveLog(s.l), m.out.Seal(s.l.stable)); err != nil {
			t.Fatal(err)
		}
	}
	seal(1)
	s.kill()
	if err := s.l.Truncate(1, 0); err != nil {
		t.Fatal(err)
	}
	s.disk.SetFaults(func(op simdisk.Op) simdisk.Fault {
		if strings.HasSuffix(op.Path, ".index"+disk.TempSuffix) {
			return simdisk.Fault{Err: syscall.ENOSPC}
		}
		return simdisk.Fault{}
	})
	seal(2)
	s.round()
	s.disk.SetFaults(nil)
	s.kill()
	defer s.e.Abandon()
	for at := int64(1); at < s.l.AppendedEnd(); at += 2 {
		spans, _, err := s.l.Read(ReadRequest{Offset: at, UpTo: at + 2, MaxBytes: 1, MinOne: true, MayBlock: true}, nil)
		if b := spanBytes(t, spans); err != nil || !bytes.Equal(b, given(at, 2)) {
			t.Fatalf("read at %d: %d bytes, %v", at, len(b), err)
		}
	}
}
