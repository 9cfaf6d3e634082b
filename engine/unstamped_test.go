package engine

import (
	"slices"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/format"
	"millrace/engine/internal/compact"
	"millrace/engine/internal/segments"
	"millrace/internal/testkit/must"
)

func hourOfRetention(t *testing.T) *compactionSim {
	s := newCompactionSim(t, 1)
	s.cfg = LogConfig{SegmentBytes: 1 << 20, IndexIntervalBytes: 4096, Delete: true, RetentionBytes: -1, RetentionMillis: time.Hour.Milliseconds()}
	s.l.SetConfig(s.cfg)
	return s
}

// holdsAfter lets some minutes pass, and reports whether retention then keeps an offset.
func (s *compactionSim) holdsAfter(minutes time.Duration, offset int64) bool {
	s.flush()
	s.clock = s.clock.Add(minutes * time.Minute)
	s.l.SetHighWatermarkHint(s.l.AckEnd())
	s.e.ApplyRetention()
	return s.l.LogStartOffset() <= offset
}

// workOff gives the checkpointer enough steps for its WAL files and a round.
func (s *compactionSim) workOff() {
	for range 16 {
		s.e.StepBackground()
	}
}

// TestRetentionCountsFromTheArrivalOfAnUnstampedRecord: it follows 50 minutes after the first record of its segment.
func TestRetentionCountsFromTheArrivalOfAnUnstampedRecord(t *testing.T) {
	for name, history := range map[string]func(*compactionSim){
		"in the ring":  func(*compactionSim) {},
		"in a segment": (*compactionSim).pump,
		"restarted":    func(s *compactionSim) { s.pump(); s.kill() },
		"crashed":      func(s *compactionSim) { s.flush(); s.kill(); s.workOff() },
	} {
		for first, stamped := range map[string]bool{"alone": false, "behind a timestamp": true} {
			t.Run(name+"/"+first, func(t *testing.T) {
				s := hourOfRetention(t)
				if stamped {
					s.putRaw(one(s.clock.UnixMilli(), "a", "1"))
				} else {
					s.putRaw(one(batch.NoTimestamp, "a", "1"))
				}
				history(s)
				s.holdsAfter(50, 0)
				s.putRaw(one(batch.NoTimestamp, "a", "2"))
				for step := range 3 {
					if history(s); !s.holdsAfter(19, 1) {
						t.Fatalf("the record is gone after %d minutes", 19*(step+1))
					}
				}
				if history(s); s.holdsAfter(4, 1) {
					t.Error("the record is there after 61 minutes")
				}
			})
		}
	}
}

func TestALateCrashDoesNotRenewAnUnstampedRecord(t *testing.T) {
	s := hourOfRetention(t)
	s.putRaw(one(batch.NoTimestamp, "a", "1"))
	s.holdsAfter(1, 0)
	s.workOff()
	s.holdsAfter(50, 0)
	s.kill()
	if !s.holdsAfter(8, 0) || s.holdsAfter(2, 0) {
		t.Errorf("the log starts at %d at %v", s.l.LogStartOffset(), s.clock)
	}
}

func TestACopyCountsUnstampedRecordsFromItsOwnAppend(t *testing.T) {
	s := hourOfRetention(t)
	old, unstamped := one(s.clock.Add(-2*time.Hour).UnixMilli(), "a", "1"), one(batch.NoTimestamp, "a", "2")
	batch.SetBaseOffset(unstamped, 1)
	must.OK(t, s.l.AppendAt(0, slices.Concat(old, unstamped), 2))
	if !s.holdsAfter(59, 1) || s.holdsAfter(2, 1) {
		t.Errorf("the log starts at %d at %v", s.l.LogStartOffset(), s.clock)
	}
}

func TestUnstampedSegmentsOfEarlierVersionsGetATime(t *testing.T) {
	s := hourOfRetention(t)
	list := s.e.shards[0].kept.files.NewList(segments.Identity{})
	must.OK(t, list.Restore(&format.LogEntry{Segments: []format.SegmentEntry{
		{Base: 0, Next: 1, MaxTime: -1, MaxBase: -1, Created: 1000, Sealed: true},
		{Base: 1, Next: 2, MaxTime: -1, MaxBase: -1, Created: 5000, Sealed: true},
	}}))
	if all := list.View().Segments; all[0].Newest() != 5000 || all[1].Newest() != s.clock.UnixMilli() || !list.CheckpointDue.Load() {
		t.Errorf("%+v", all)
	}
}

// The checkpoint of a mixed segment lacks the offset of its greatest timestamp, on which a truncation relies.
func TestAMixedSegmentKeepsItsGreatestTimestamp(t *testing.T) {
	s := hourOfRetention(t)
	s.putRaw(one(1000, "a", "1"))
	s.putRaw(one(2000, "a", "2"))
	s.putRaw(one(batch.NoTimestamp, "a", "3"))
	s.pump()
	s.kill()
	for range 4 {
		s.putRaw(one(batch.NoTimestamp, "a", string(make([]byte, 5000))))
	}
	s.pump()
	must.OK(t, s.l.Truncate(6, 0))
	s.pump()
	if offset, timestamp, _, _, err := s.l.MaxTimestampOffset(); offset != 1 || timestamp != 2000 || err != nil {
		t.Errorf("offset %d has the greatest timestamp, %d: %v", offset, timestamp, err)
	}
}

func TestMinCompactionLagCountsFromTheArrivalOfUnstampedRecords(t *testing.T) {
	s := newCompactionSim(t, 1)
	s.cfg.MinCompactionLagMillis, s.cfg.SegmentMillis = time.Hour.Milliseconds(), time.Minute.Milliseconds()
	s.l.SetConfig(s.cfg)
	s.putRaw(one(batch.NoTimestamp, "key", "1"))
	s.putRaw(one(batch.NoTimestamp, "key", "2"))
	s.pump()
	for _, want := range [][]int64{{0, 1}, {1}} {
		s.clock = s.clock.Add(35 * time.Minute)
		s.l.SetHighWatermarkHint(s.l.AckEnd())
		for range 2 {
			s.e.Compact()
			s.e.StepBackground()
			s.clock = s.clock.Add(compact.FlushWait)
		}
		if got := s.recordsBelow(2); !slices.Equal(got, want) {
			t.Fatalf("the records %v are there, want %v", got, want)
		}
	}
}
