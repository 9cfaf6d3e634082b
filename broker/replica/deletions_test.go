package replica

import (
	"errors"
	"testing"
	"time"

	"millrace/engine"
	"millrace/engine/batch"
)

// laggingWorld has 10 committed records on brokers 1 and 2. Broker 3 is out of sync and has the first ones.
func laggingWorld(t *testing.T, has int) *world {
	t.Helper()
	w := newWorld(t, 3, 1)
	two, three := w.open(1, 2), w.open(1, 3)
	two.agree()
	three.agree()
	w.append(1, has)
	three.replicate()
	w.at(1).CloseStream(three.streamID)
	w.blink(3)
	w.append(1, 10-has)
	two.replicate()
	if err := w.at(2).UpdateWatermarks(two.in, 10, 0); err != nil || w.at(1).HighWatermark() != 10 {
		t.Fatalf("the high watermark is %d: %v", w.at(1).HighWatermark(), err)
	}
	return w
}

// resume opens a stream to broker 3 and completes its handshake.
func (w *world) resume(leader int32) (s *stream, restarted bool) {
	w.t.Helper()
	s = w.open(leader, 3)
	return s, s.agree()[0].Kind == Restart
}

// send gives the follower one batch at an offset, as if compaction had removed all between its end and that.
func (s *stream) send(offset int64, raw []byte) error {
	to := s.w.at(s.to)
	batch.SetBaseOffset(raw, offset)
	first, _ := batch.ParseHeader(batchesOf(s.w.t, s.w.at(s.from)))
	batch.SetLeaderEpoch(raw, first.LeaderEpoch)
	return to.AppendRun(s.in, &Run{Start: to.log.AppendedEnd(), End: offset + 1, HighWatermark: 10, Batches: raw})
}

// trace returns what compaction leaves of a tombstone with this delete horizon.
func trace(t *testing.T, horizon time.Time) []byte {
	t.Helper()
	b := batch.NewBuilder(0, 0)
	b.Append(0, []byte("key"), nil, nil)
	raw := b.Build()
	for _, keep := range []bool{true, false} {
		var err error
		o := batch.FilterOptions{Keep: func(*batch.Record) bool { return keep }, RetainEmpty: true, DeleteHorizonMillis: horizon.UnixMilli()}
		if raw, _, err = batch.Filter(nil, raw, o); err != nil {
			t.Fatal(err)
		}
	}
	return raw
}

func (w *world) wantHold(id int32, want int64) {
	w.t.Helper()
	if got := w.at(id).log.DeletionsHeldFrom(); got != want {
		w.t.Errorf("broker %d holds deletions from offset %d, want %d", id, got, want)
	}
}

func TestLeaderKeepsDeletionsForAConnectedFollower(t *testing.T) {
	t.Parallel()
	w := laggingWorld(t, 3)
	w.wantHold(1, engine.NoHold)
	s, _ := w.resume(1)
	w.wantHold(1, 3)
	s.replicate()
	w.wantHold(1, 10)
	w.at(1).CloseStream(s.streamID)
	w.wantHold(1, engine.NoHold)
	w.resume(1)
	w.elect(2)
	w.follow()
	w.wantHold(1, engine.NoHold)
}

func TestFollowerThatMissedDeletionsCopiesTheLogAgain(t *testing.T) {
	t.Parallel()
	for _, leader := range []int32{1, 2} {
		w := laggingWorld(t, 3)
		if leader == 2 {
			w.elect(2)
			w.follow()
		}
		s, _ := w.resume(leader)
		if err := s.send(3, trace(t, w.clock.Add(time.Hour))); err != nil {
			t.Errorf("a tombstone that a later record has replaced: %v", err)
		}
		if err := s.send(4, trace(t, w.clock.Add(time.Minute))); !errors.Is(err, ErrMissedDeletions) {
			t.Fatalf("a tombstone that a leader with a fast clock has removed: %v", err)
		}
		s, restarted := w.resume(leader)
		if !restarted || w.at(3).log.AppendedEnd() != 0 {
			t.Fatalf("the log continues at %d", w.at(3).log.AppendedEnd())
		}
		s.replicate()
		w.same(leader, 3)
	}
}

func TestFollowerKeepsItsLogWhileTheLeaderHasDamage(t *testing.T) {
	t.Parallel()
	w := laggingWorld(t, 3)
	s, _ := w.resume(1)
	if err := s.send(3, trace(t, w.clock)); !errors.Is(err, ErrMissedDeletions) {
		t.Fatal(err)
	}
	w.at(1).SetDamage([]engine.Damage{{From: 1, To: 2}})
	s = w.open(1, 3)
	if v, err := w.at(1).Offered(s.streamID, s.offer); !errors.Is(err, errMayBeLastCopy) {
		t.Fatalf("the verdict is %+v, %v", v, err)
	}
	w.at(1).SetDamage(nil)
	if _, restarted := w.resume(1); !restarted {
		t.Error("the follower keeps its log although the leader has healed")
	}
}

func TestFirstCopySurvivesAnInterruption(t *testing.T) {
	t.Parallel()
	w := laggingWorld(t, 0)
	w.wantHold(1, engine.NoHold)
	for offset := range int64(2) {
		s, restarted := w.resume(1)
		if err := s.send(offset, trace(t, w.clock)); err != nil || restarted {
			t.Fatalf("at %d: %v, restarted: %t", offset, err, restarted)
		}
		w.at(1).CloseStream(s.streamID)
		w.wantHold(1, offset)
	}
	s, _ := w.resume(1)
	s.replicate()
	w.at(1).CloseStream(s.streamID)
	w.wantHold(1, engine.NoHold)
	w.append(1, 1)
	s, _ = w.resume(1)
	if err := s.send(10, trace(t, w.clock)); !errors.Is(err, ErrMissedDeletions) {
		t.Errorf("a trace after the first copy: %v", err)
	}
}

func TestFirstCopyEndsWithItsLeaderEpoch(t *testing.T) {
	t.Parallel()
	w := laggingWorld(t, 0)
	s, _ := w.resume(1)
	if err := s.send(0, oneRecord(-1, 0).Batch); err != nil {
		t.Fatal(err)
	}
	w.elect(2) // which may have removed that record long ago, and then its tombstone
	w.follow()
	s, _ = w.resume(2)
	if err := s.send(1, trace(t, w.clock)); !errors.Is(err, ErrMissedDeletions) {
		t.Errorf("a trace of the next leader: %v", err)
	}
}

func TestFollowerThatSkippedOffsetsBeginsAnewWithAnotherLeader(t *testing.T) {
	t.Parallel()
	for _, offset := range []int64{3, 5, 9} { // no hole; a hole; a hole, and it has caught up
		w := laggingWorld(t, 3)
		s, _ := w.resume(1)
		if err := s.send(offset, oneRecord(-1, 0).Batch); err != nil {
			t.Fatal(err)
		}
		if _, restarted := w.resume(1); restarted {
			t.Errorf("at %d: it begins anew with the same leader", offset)
		}
		w.elect(2)
		w.follow()
		if _, restarted := w.resume(2); restarted != (offset == 5) {
			t.Errorf("at %d: it begins anew with the next leader: %t", offset, restarted)
		}
	}
}
