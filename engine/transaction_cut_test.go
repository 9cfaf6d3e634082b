package engine

import (
	"errors"
	"maps"
	"testing"

	"millrace/engine/batch"
	"millrace/internal/testkit/must"
)

// TestCutOfAnAbortMarkerOpensItsTransactionAgain: the leader's next marker would else end nothing, and a read_committed consumer of this
// replica would take the aborted record for a committed one.
func TestCutOfAnAbortMarkerOpensItsTransactionAgain(t *testing.T) {
	t.Parallel()
	o := testOptions(t)
	e := mustOpen(t, o)
	l := mustCreate(t, e, "t", 1)[0]
	b := batch.NewBuilder(0, 0)
	b.SetProducer(7, 0, 0)
	b.SetTransactional()
	b.Append(0, nil, []byte("value"), nil)
	abort := batch.BuildMarker(1, 0, 7, 0, 0, batch.Abort, 0)
	must.OK(t, l.AppendAt(0, b.Build(), -1))
	must.OK(t, l.AppendAt(1, abort, -1))
	must.OK(t, l.Truncate(1, 1))
	for range 2 {
		if lso := l.LastStableOffset(1); lso != 0 {
			t.Fatalf("the last stable offset is %d inside an open transaction", lso)
		}
		mustClose(t, e)
		e = mustOpen(t, o)
		l = e.Log(l.TopicID(), 0)
	}
	must.OK(t, l.AppendAt(1, abort, -1))
	if told := l.AbortedTxns(0, 2); len(told) != 1 || told[0].FirstOffset != 0 || told[0].LastOffset != 1 {
		t.Fatalf("aborted transactions: %+v", told)
	}
	mustClose(t, e)
}

// TestCutOfSettledMarkersOpensTheirTransactionsAgain cuts markers below the high watermark, as an unclean election does.
func TestCutOfSettledMarkersOpensTheirTransactionsAgain(t *testing.T) {
	for name, c := range map[string]struct{ before, after func(*compactionSim) }{
		"in the ring":         {(*compactionSim).flush, func(*compactionSim) {}},
		"replayed":            {(*compactionSim).flush, (*compactionSim).kill},
		"replayed from files": {func(s *compactionSim) { s.pump(); s.round(); s.kill() }, (*compactionSim).kill},
		"in a checkpoint":     {func(s *compactionSim) { s.pump(); s.round() }, func(s *compactionSim) { s.pump(); s.round(); s.kill() }},
	} {
		t.Run(name, func(t *testing.T) {
			s := newCompactionSim(t, 1)
			defer func() { s.e.Abandon() }()
			add := func(b []byte) int64 {
				at := s.l.AppendedEnd()
				if batch.SetBaseOffset(b, at); s.l.AppendAt(at, b, at) != nil {
					t.Fatalf("the append at %d has failed", at)
				}
				return at
			}
			write := func(id int64) int64 {
				b := batch.NewBuilder(0, 0)
				b.SetProducer(id, 0, s.seqs[id])
				b.SetTransactional()
				b.Append(0, []byte("k"), []byte("value"), nil)
				s.seqs[id]++
				return add(b.Build())
			}
			end := func(id int64, m batch.Marker) { add(batch.BuildMarker(0, 0, id, 0, 0, m, 0)) }
			const second, first, aborted, done, later = 1, 2, 3, 4, 5
			write(second)
			end(second, batch.Commit)
			want := map[int64]int64{second: write(second), first: write(first), aborted: write(aborted)}
			write(done)
			s.giveAt(5*cutSearchOffsets, 1)
			write(second)
			end(done, batch.Commit)
			cut := write(done)
			write(later)
			write(first)
			for _, id := range []int64{second, first, done, later} {
				end(id, batch.Commit)
			}
			end(aborted, batch.Abort)
			write(second)
			end(second, batch.Abort)
			hw := s.l.AppendedEnd()
			s.l.SetHighWatermarkHint(hw)
			c.before(s)
			if stable := s.l.LastStableOffset(hw); stable != hw {
				t.Fatalf("the last stable offset is %d before the cut", stable)
			}
			if _, err := (&cutSearch{s.l, 0}).firstCommitters(cut, hw); !errors.Is(err, errSearchTooLong) {
				t.Errorf("a search beyond its limit: %v", err)
			}
			if err := s.l.Truncate(cut, 0); err != nil {
				t.Fatal(err)
			}
			c.after(s)
			open := map[int64]int64{}
			for _, e := range s.l.Producers() {
				if e.TxnStartOffset >= 0 {
					open[e.ProducerID] = e.TxnStartOffset
				}
			}
			if stable := s.l.LastStableOffset(cut); !maps.Equal(open, want) || stable != want[second] {
				t.Fatalf("the open transactions are %v, want %v; the last stable offset is %d", open, want, stable)
			}
			end(first, batch.Abort)
			if told := s.l.AbortedTxns(0, cut+1); len(told) != 1 || told[0].FirstOffset != want[first] {
				t.Errorf("aborted transactions: %+v", told)
			}
		})
	}
}
