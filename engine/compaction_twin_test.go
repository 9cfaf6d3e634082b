package engine

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/internal/segments"
	"millrace/internal/testkit/testseed"
)

// twinLog says what a compacted log holds, without segments, tables and files.
type twinLog []twinBatch

type twinBatch struct {
	next    int64
	records []*compactionRecord
	horizon time.Time // from then on its tombstones may go
}

// clean is one pass that knew the keys below end. It returns a new log.
func (l twinLog) clean(end int64, now time.Time, deleteRetention time.Duration) twinLog {
	newest := make(map[string]int64)
	for _, b := range l {
		for _, r := range b.records {
			if r.offset < end {
				newest[string(r.key)] = r.offset
			}
		}
	}
	var left twinLog
	for _, b := range l {
		records := b.records
		b.records = nil
		expired := !b.horizon.IsZero() && !now.Before(b.horizon)
		tombstone := false
		for _, r := range records {
			if r.offset >= end || r.offset == newest[string(r.key)] && (r.value != nil || !expired) {
				b.records = append(b.records, r)
				tombstone = tombstone || r.value == nil
			}
		}
		if tombstone && b.next <= end && b.horizon.IsZero() {
			b.horizon = now.Add(deleteRetention)
		}
		left = append(left, b)
	}
	return left
}

func (l twinLog) offsets() []int64 {
	var list []int64
	for _, b := range l {
		for _, r := range b.records {
			list = append(list, r.offset)
		}
	}
	return list
}

// TestPassesWithFewKeysAgreeWithATwin: with a table that holds a fraction of the keys, each pass leaves exactly what the twin leaves, and after a power
// cut between two passes the log is as the last checkpoint had it. The next pass goes on where the files say that it was clean: were that too far, older
// records would stay.
func TestPassesWithFewKeysAgreeWithATwin(t *testing.T) {
	t.Parallel()
	count := len(testseed.List(seedsOf(compactionSeeds)))
	passes, crashes, recalled, gone := 0, 0, 0, 0
	for seed := range testseed.Range(t, seedsOf(compactionSeeds)) {
		s := newCompactionSim(t, seed)
		var twin twinLog
		compare := func(after string) {
			t.Helper()
			s.verify()
			if got, want := s.offsets(), twin.offsets(); !slices.Equal(got, want) {
				s.fatal("after %s, cleaned up to %d:\n%v, want\n%v", after, s.cleanUpTo().Offset, got, want)
			}
		}
		for range 4 {
			for range 100 {
				twin = append(twin, s.appendKeyed(300))
			}
			s.pump()
			s.evict()
			checkpointed := twin
			for s.keys = 16 + s.rng.Int64N(100); s.c.Step(); passes++ {
				twin = twin.clean(s.cleanUpTo().Offset, s.clock, time.Duration(s.cfg.DeleteRetentionMillis)*time.Millisecond)
				compare("a pass")
				s.clock = s.clock.Add(time.Duration(s.rng.IntN(30)) * time.Second)
				switch s.rng.IntN(20) {
				case 0:
					s.disk.Crash(s.disk.RandomPolicy())
					s.e.release()
					s.start()
					twin = checkpointed
					compare("a power cut")
					crashes++
					if slices.ContainsFunc(s.l.stable.View().Segments, func(g segments.Info) bool { c := g.Cleaned(); return g.Base < c && c <= g.Next }) {
						recalled++
					}
				case 1, 2, 3, 4, 5:
					s.round()
					checkpointed = twin
				}
			}
			s.round()
		}
		gone += s.gone
		s.e.release()
		s.disk.Kill()
	}
	t.Logf("%d records removed in %d passes with %d power cuts, %d of them behind a clean part", gone, passes, crashes, recalled)
	if testseed.AreFixed() && (passes < 20*count || crashes < count || recalled < crashes/2) {
		t.Fatal("the test tests too little")
	}
}

// appendKeyed appends a batch with some of so many keys, every fifth record a tombstone.
func (s *compactionSim) appendKeyed(keys int) twinBatch {
	b := batch.NewBuilder(0, 0)
	for range 1 + s.rng.IntN(6) {
		var value []byte
		if s.rng.IntN(5) > 0 {
			value = make([]byte, 1+s.rng.IntN(200))
		}
		b.Append(s.clock.UnixMilli(), fmt.Appendf(nil, "key-%d", s.rng.IntN(keys)), value, nil)
	}
	records := s.put(b.Build(), txnNone)
	return twinBatch{next: records[len(records)-1].offset + 1, records: records}
}
