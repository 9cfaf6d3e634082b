package producer

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"millrace/engine/batch"
	"millrace/internal/testkit/testseed"

	"pgregory.net/rapid"
)

// end applies a marker at an offset, as a leader does.
func end(t *testing.T, s *State, offset int64, m Marker) {
	t.Helper()
	if needed, err := s.CheckMarker(&m); err != nil || !needed {
		t.Fatalf("marker %+v at %d: needed %t, %v", m, offset, needed, err)
	}
	s.ApplyControl(by(m.ProducerID, data(offset, m.MarkerEpoch, -1, 1)), m.Kind(), m.CoordinatorEpoch)
	s.End(&m)
}

// plain is the marker of a transaction under the older protocol, raised one under the newer.
func plain(epoch int16, start int64) Marker {
	return Marker{Transaction: Transaction{ProducerID: 1, Epoch: epoch, Start: start}, MarkerEpoch: epoch, Commit: true}
}

func raised(epoch int16, start int64) Marker {
	m := plain(epoch, start)
	m.MarkerEpoch++
	return m
}

// begin applies the first batch of a transaction, as a leader does.
func begin(t *testing.T, s *State, h batch.Header, start int64) {
	t.Helper()
	a := admission(h, start)
	if _, err := s.Check(h, 0, a); err != nil {
		t.Fatal(err)
	}
	s.Apply(h)
	s.Begin(a)
}

func wantCheck(t *testing.T, s *State, h batch.Header, leaderEpoch int32, a *Admission, want error) {
	t.Helper()
	if _, err := s.Check(h, leaderEpoch, a); !errors.Is(err, want) {
		t.Errorf("producer epoch %d, sequence %d: %v, want %v", h.ProducerEpoch, h.BaseSequence, err, want)
	}
}

func TestFirstBatchOfATransactionNeedsAnAdmission(t *testing.T) {
	s := New()
	first, second := transactional(data(0, 0, 0, 1)), transactional(data(1, 0, 1, 1))
	wantCheck(t, s, first, 0, nil, ErrNotAdmitted)
	wantCheck(t, s, first, 0, admission(by(2, first), 5), ErrNotAdmitted)
	begin(t, s, first, 5)
	wantCheck(t, s, second, 0, nil, nil)
	s.Apply(second)
	end(t, s, 2, plain(0, 5))
	wantCheck(t, s, transactional(data(3, 0, 2, 1)), 0, nil, ErrNotAdmitted)
	wantCheck(t, s, data(3, 0, 2, 1), 0, nil, nil)
}

// TestLateBatchBeginsNothing: the leader has asked, and the transaction's marker arrives before the batch is appended. Nothing would ever
// end what the batch began.
func TestLateBatchBeginsNothing(t *testing.T) {
	s := New()
	late := transactional(data(1, 0, 0, 1))
	a := admission(late, 5)
	end(t, s, 0, plain(0, 5)) // the transaction has records elsewhere
	wantCheck(t, s, late, 0, a, ErrStaleAdmission)
	wantCheck(t, s, late, 0, admission(late, 4), ErrStaleAdmission)
	wantCheck(t, s, late, 0, admission(late, 6), nil)
	wantCheck(t, s, late, 1, admission(late, 6), ErrStaleAdmission) // asked in another leader epoch
	end(t, s, 1, raised(0, 6))
	wantCheck(t, s, late, 0, admission(late, 6), ErrInvalidEpoch)
	wantCheck(t, s, transactional(data(2, 1, 0, 1)), 0, admission(data(0, 1, 0, 1), 2), nil) // starts grow within an epoch only
}

func TestOldEpochIsLookedForFirst(t *testing.T) {
	s := New()
	accept(t, s, data(0, 2, 0, 1))
	wantCheck(t, s, transactional(data(1, 1, 0, 1)), 0, nil, ErrInvalidEpoch)
}

func TestUnknownProducerOfTheNewerProtocolBeginsAtZero(t *testing.T) {
	s := New()
	second := transactional(data(0, 3, 1, 1))
	a := admission(second, 5)
	wantCheck(t, s, second, 0, a, nil)
	a.RaisesEpoch = true
	wantCheck(t, s, second, 0, a, ErrOutOfOrderSequence)
	wantCheck(t, s, transactional(data(0, 3, 0, 1)), 0, a, nil)
}

func TestBatchNeverJoinsAnOlderTransaction(t *testing.T) {
	s := New()
	begin(t, s, transactional(data(0, 0, 0, 1)), 5)
	next := transactional(data(1, 1, 0, 1))
	wantCheck(t, s, next, 0, nil, ErrNotAdmitted) // the coordinator has to know, so that its marker comes here
	wantCheck(t, s, next, 0, admission(next, 6), ErrOlderOpen)
	end(t, s, 1, plain(1, 6))
	next.BaseOffset = 2
	wantCheck(t, s, next, 0, admission(next, 7), nil)
}

func TestWhichMarkersAreTaken(t *testing.T) {
	open := func(t *testing.T) *State { // epoch 5, start 50, coordinator 3
		s := New()
		end(t, s, 0, Marker{Transaction: Transaction{ProducerID: 1, Epoch: 4, Start: 40}, MarkerEpoch: 5, CoordinatorEpoch: 3})
		begin(t, s, transactional(data(1, 5, 0, 1)), 50)
		return s
	}
	closed := func(t *testing.T) *State {
		s := open(t)
		end(t, s, 2, Marker{Transaction: Transaction{ProducerID: 1, Epoch: 5, Start: 50}, MarkerEpoch: 5, CoordinatorEpoch: 3})
		return s
	}
	for _, c := range []struct {
		name        string
		state       func(*testing.T) *State
		epoch       int16
		start       int64
		marker      int16
		coordinator int32
		needed      bool
		want        error
	}{
		{"of the open transaction", open, 5, 50, 5, 3, true, nil},
		{"newer protocol", open, 5, 50, 6, 3, true, nil},
		{"newer protocol, of the one before", open, 4, 40, 5, 3, false, ErrInvalidEpoch},
		{"older protocol, of the one before", open, 5, 49, 5, 3, false, nil},
		{"of an admin tool", open, 5, Unnamed, 5, 3, true, nil},
		{"of an old epoch", open, 4, 40, 4, 3, false, ErrInvalidEpoch},
		{"of an old coordinator", open, 5, 50, 6, 2, false, ErrCoordinatorFenced},
		{"the newest epoch of all", open, 4, 40, 32767, 3, true, nil},
		{"again", closed, 5, 50, 5, 3, true, nil},
		{"newer protocol, again", closed, 4, 40, 5, 3, true, nil},
		{"unknown producer", func(*testing.T) *State { return New() }, 0, 1, 0, 0, true, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := Marker{Transaction: Transaction{ProducerID: 1, Epoch: c.epoch, Start: c.start}, MarkerEpoch: c.marker, CoordinatorEpoch: c.coordinator}
			needed, err := c.state(t).CheckMarker(&m)
			if needed != c.needed || !errors.Is(err, c.want) {
				t.Errorf("needed %t, %v; want %t, %v", needed, err, c.needed, c.want)
			}
		})
	}
}

func wantUnstable(t *testing.T, s *State, want int64) {
	t.Helper()
	got, ok := s.FirstUnstable()
	if !ok {
		got = -1
	}
	if got != want {
		t.Errorf("the first unstable offset is %d, want %d", got, want)
	}
}

// TestMarkerIsRememberedUntilItIsSettled: the next leader may lack the marker, and tells the first offset of the transaction then.
func TestMarkerIsRememberedUntilItIsSettled(t *testing.T) {
	s := New()
	begin(t, s, transactional(data(10, 0, 0, 1)), 5)
	begin(t, s, by(2, transactional(data(11, 0, 0, 1))), 5)
	end(t, s, 12, plain(0, 5))
	s.Settle(12)
	wantUnstable(t, s, 10)
	s = roundTrip(t, s)
	wantUnstable(t, s, 10)
	s.Settle(13)
	wantUnstable(t, s, 11)
	if s.Remembers() || !IsPlain(s.AppendTo(nil)) {
		t.Error("nothing is left to remember, and older versions could not read the state")
	}
}

// TestCutMarkerIsTakenBack: with the marker's epoch left behind, the replica would refuse the same marker when it leads.
func TestCutMarkerIsTakenBack(t *testing.T) {
	s := New()
	begin(t, s, transactional(data(0, 4, 0, 3)), 5)
	end(t, s, 3, raised(4, 5))
	begin(t, s, transactional(data(4, 5, 0, 1)), 6)
	end(t, s, 5, raised(5, 6))
	s = roundTrip(t, s)
	s.TruncateTo(3)
	wantUnstable(t, s, 0)
	if got := s.Entries(); len(got) != 1 || got[0].ProducerEpoch != 4 || got[0].LastSequence != 2 || got[0].TxnStartOffset != 0 {
		t.Fatalf("%+v", got)
	}
	wantCheck(t, s, transactional(data(3, 4, 3, 1)), 0, nil, nil)
	end(t, s, 3, raised(4, 5))
}

// TestSettledMarkerThatIsCutLetsAnyMarkerPass: only an unclean election takes away what was committed.
func TestSettledMarkerThatIsCutLetsAnyMarkerPass(t *testing.T) {
	s := New()
	begin(t, s, transactional(data(0, 4, 0, 1)), 5)
	m := raised(4, 5)
	m.Commit = false
	txn, _ := s.ApplyControl(data(1, m.MarkerEpoch, -1, 1), m.Kind(), 7)
	s.Settle(2)
	s.TruncateTo(1)
	s.Reopen(OpenTxn{txn.ProducerID, txn.FirstOffset})
	wantUnstable(t, s, 0)
	end(t, s, 1, Marker{Transaction: Transaction{ProducerID: 1, Epoch: 2, Start: Unnamed}, MarkerEpoch: 2})
}

func TestSilentTransactionsAreCounted(t *testing.T) {
	s := New()
	begin(t, s, transactional(data(0, 0, 0, 1)), 5)
	begin(t, s, by(2, transactional(data(1, 0, 0, 1))), 5)
	s.Expire(1000, 1)
	accept(t, s, by(2, transactional(data(2, 0, 1, 1))))
	s.Expire(2000, 1)
	if early, late := s.Silent(2000, 1000), s.Silent(2001, 1000); early != 0 || late != 1 {
		t.Errorf("%d and %d transactions are silent, want 0 and 1", early, late)
	}
}

// TestManyTransactionsEndAtOnce: the list of those that hold the stable offset back stays exact and small.
func TestManyTransactionsEndAtOnce(t *testing.T) {
	s := New()
	const n = 2000
	for i := range int64(n) {
		s.Apply(by(i, transactional(data(i, 0, 0, 1))))
	}
	for i := range int64(n - 1) { // from the newest to the second
		s.ApplyControl(by(n-1-i, data(n+i, 0, -1, 1)), batch.Commit, 0)
		s.Settle(n + i + 1)
		wantUnstable(t, s, 0)
	}
	if len(s.held.list) > 2*settledMax+2 {
		t.Errorf("%d transactions are remembered for one that is open", len(s.held.list))
	}
	s.ApplyControl(by(0, data(2*n, 0, -1, 1)), batch.Commit, 0)
	s.Settle(2*n + 1)
	wantUnstable(t, s, -1)
}

// TestCutUndoesTransactions compares a state that was cut with one that never had what was cut.
func TestCutUndoesTransactions(t *testing.T) {
	rapid.Check(testseed.Rapid(t), func(t *rapid.T) {
		s, offset := New(), int64(0)
		epochs, next := map[int64]int16{}, map[int64]int32{}
		step := func() {
			id := rapid.Int64Range(1, 3).Draw(t, "producer")
			if rapid.Bool().Draw(t, "marker") {
				if rapid.Bool().Draw(t, "raised") {
					epochs[id]++
					next[id] = 0
				}
				s.ApplyControl(by(id, data(offset, epochs[id], -1, 1)), batch.Marker(rapid.IntRange(0, 1).Draw(t, "commit")), 0)
			} else {
				s.Apply(by(id, transactional(data(offset, epochs[id], next[id], 1))))
				next[id]++
			}
			offset++
		}
		for range rapid.IntRange(0, 12).Draw(t, "before") {
			step()
		}
		hw := rapid.Int64Range(0, offset).Draw(t, "high watermark")
		s.Settle(hw)
		before, cut := s.Clone(), offset
		for range rapid.IntRange(0, 4).Draw(t, "cut") { // five batches of a producer are known
			step()
		}
		if rapid.Bool().Draw(t, "checkpoint") {
			decoded, err := Decode(s.AppendTo(nil))
			if err != nil {
				t.Fatal(err)
			}
			s = decoded
		}
		s.TruncateTo(cut)
		for id := range next {
			if before.Knows(id) || !s.Knows(id) {
				continue
			}
			s.forget(s.entries[id]) // it was not known before, and has to begin again with what was cut
		}
		list := func(s *State) []Entry {
			entries := s.Entries()
			for i := range entries {
				entries[i].LastTimestamp = 0 // of the newest batch that is left, where it was that of a marker
				entries[i].LastOffset = 0    // what was cut may have left an empty batch in its place
			}
			return entries
		}
		if got, want := list(s), list(before); !slices.Equal(got, want) {
			t.Fatalf("cut to %d:\n%+v, want\n%+v", cut, got, want)
		}
		got, gotOK := s.FirstUnstable()
		want, wantOK := before.FirstUnstable()
		if got != want || gotOK != wantOK {
			t.Fatalf("first unstable offset %d %t, want %d %t", got, gotOK, want, wantOK)
		}
		if !bytes.Equal(encodeEnded(s), encodeEnded(before)) {
			t.Fatal("other markers are remembered")
		}
	})
}

func encodeEnded(s *State) (b []byte) {
	for i := range s.ended {
		b = s.ended[i].appendTo(append(b, byte(s.ended[i].marker)))
	}
	return b
}
