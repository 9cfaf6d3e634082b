package engine

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/internal/window"
)

// putRaw appends a batch without remembering its records.
func (s *compactionSim) putRaw(raw []byte) {
	h, err := batch.Validate(raw)
	if err == nil {
		_, err = s.l.Append(AppendRequest{Batch: raw, Header: h})
	}
	if err != nil {
		s.fatal("%v", err)
	}
}

// compactLater compacts the log a number of times, each after the delete horizons of the pass before have passed.
func (s *compactionSim) compactLater(passes int) {
	for range passes {
		s.clock = s.clock.Add(time.Duration(s.cfg.DeleteRetentionMillis)*time.Millisecond + time.Second)
		s.fill([][]byte{one(0, "z", "1")}, nil)
		if !s.c.Step() {
			s.fatal("not due")
		}
		s.round()
	}
}

// headersBelow returns the headers of the batches below an offset.
func (s *compactionSim) headersBelow(end int64) (list []batch.Header) {
	for _, b := range s.present() {
		if h, _ := batch.ParseHeader(b); h.BaseOffset < end {
			list = append(list, h)
		}
	}
	return list
}

// recordsBelow returns the base offsets of the batches below an offset that have records.
func (s *compactionSim) recordsBelow(end int64) (bases []int64) {
	for _, h := range s.headersBelow(end) {
		if h.NumRecords > 0 {
			bases = append(bases, h.BaseOffset)
		}
	}
	return bases
}

// warnings collects the warnings of the engine from now on.
func (s *compactionSim) warnings() *[]string {
	var list []string
	s.e.o.Warn = func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	return &list
}

func TestKeysOfAHighlyCompressedBatchAreDeleted(t *testing.T) {
	t.Parallel()
	s := newCompactionSim(t, 1)
	values, tombstones, zeros := batch.NewBuilder(0, 0), batch.NewBuilder(0, 0), make([]byte, 1<<20)
	values.SetCodec(batch.Zstd)
	for i := range 130 {
		values.Append(0, fmt.Append(nil, i), zeros, nil)
		tombstones.Append(0, fmt.Append(nil, i), nil, nil)
	}
	s.putRaw(values.Build())
	s.putRaw(tombstones.Build())
	s.compactLater(2)
	if left := s.recordsBelow(260); len(left) > 0 {
		t.Errorf("the batches at %v still have records", left)
	}
}

func TestTombstonesStayBehindABatchThatCannotBeRead(t *testing.T) {
	s := newCompactionSim(t, 1)
	warnings := s.warnings()
	bad := one(0, "a", "1")
	bad[batch.HeaderSize] = 0x7f // the record's length; the next line corrects the CRC
	batch.SetMaxTimestamp(bad, 5)
	s.putRaw(one(0, "before", ""))
	s.putRaw(bad)
	s.putRaw(one(0, "a", ""))
	s.compactLater(3)
	if left := s.recordsBelow(3); !slices.Equal(left, []int64{1, 2}) {
		t.Errorf("the batches at %v have records", left)
	}
	if len(*warnings) != 1 || !strings.Contains((*warnings)[0], "offset 1 is not compacted") {
		t.Errorf("warnings: %q", *warnings)
	}
}

func TestHeldDeletionsStay(t *testing.T) {
	s := newCompactionSim(t, 1)
	warnings := s.warnings()
	s.fill([][]byte{one(0, "a", "1"), one(0, "b", "1"), one(0, "a", ""), one(0, "b", ""), batch.BuildMarker(0, 0, 7, 0, 0, batch.Abort, 0)})
	s.l.HoldDeletions(3)
	s.compactLater(3)
	if left := s.recordsBelow(5); !slices.Equal(left, []int64{3, 4}) {
		t.Errorf("with a hold from offset 3 the batches at %v have records", left)
	}
	if len(*warnings) != 1 || !strings.Contains((*warnings)[0], "from offset 3 on") {
		t.Errorf("warnings: %q", *warnings)
	}
	s.l.HoldDeletions(NoHold)
	s.compactLater(1)
	if left := s.recordsBelow(5); len(left) > 0 {
		t.Errorf("without a hold the batches at %v have records", left)
	}
}

func TestDeletionsStayWhileTheLogIsCopied(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", "1"), one(0, "a", "")})
	s.l.HoldForCopy(true)
	s.compactLater(3)
	if left := s.recordsBelow(2); !slices.Equal(left, []int64{1}) {
		t.Errorf("during the copy the batches at %v have records", left)
	}
	s.l.HoldForCopy(false)
	s.compactLater(1)
	if left := s.recordsBelow(2); len(left) > 0 {
		t.Errorf("after the copy the batches at %v have records", left)
	}
}

func TestHoldThatBeginsDuringACompactionCounts(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", "")})
	s.compactLater(1)
	s.clock = s.clock.Add(time.Hour)
	s.fill([][]byte{one(0, "z", "1")}, nil)
	s.e.o.onWindow = func(w window.ID) {
		if w == window.Compaction { // the new file is being written
			s.l.HoldDeletions(0)
		}
	}
	if s.c.Step(); s.l.DeletionsHeldFrom() != 0 || len(s.recordsBelow(1)) != 1 {
		t.Errorf("held from %d; the batches at %v have records", s.l.DeletionsHeldFrom(), s.recordsBelow(1))
	}
}

func TestRemovedDeletionsLeaveATrace(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "first of the epoch", "1"), one(0, "a", ""), one(0, "b", ""), one(0, "c", ""), one(0, "d", "1")})
	for range 2 { // a restart forgets where the traces are
		s.compactLater(4)
		var traces []int64
		for _, h := range s.headersBelow(5) {
			if h.Thinned() {
				traces = append(traces, h.BaseOffset)
			}
		}
		if !slices.Equal(traces, []int64{3}) || !slices.Equal(s.recordsBelow(5), []int64{0, 4}) {
			t.Errorf("traces at %v, records at %v", traces, s.recordsBelow(5))
		}
		s.restart()
	}
}

func TestPauseThatBeginsDuringACompactionCounts(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.fill([][]byte{one(0, "a", "1"), one(0, "a", "2")}, nil)
	var resume func()
	s.e.o.onWindow = func(w window.ID) {
		if w == window.Compaction && resume == nil { // the new file is being written
			resume = s.l.PauseCompaction()
		}
	}
	if s.c.Step(); resume == nil || len(s.recordsBelow(1)) != 1 {
		t.Fatalf("during the pause the batches at %v have records", s.recordsBelow(2))
	}
	resume()
	s.clock = s.clock.Add(time.Hour) // a job that has failed is not repeated at once
	if s.compactLater(1); len(s.recordsBelow(1)) != 0 {
		t.Error("the older value stays after the pause")
	}
}
