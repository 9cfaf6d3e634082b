package model

import "testing"

// staleLeaderCutsWinner plays a schedule that only a large instance reaches. Node 0 has the greatest log, and still follows node 1,
// which was replaced long ago and has no record. It returns what is unsafe at the end.
func staleLeaderCutsWinner(t *testing.T) string {
	w := newWorld(&instance{level: newest, minISR: 1, budget: budget{records: 2, crashes: 1, cuts: 2, handOvers: 2}})
	if !(w.write(0, 0) && w.stream(0, 2) && w.write(0, 0) && w.handOver(1, 0) && w.cutOff(0, 0) && w.cutOff(1, 0) && w.handOver(2, 0) &&
		w.expel(2, 0) && w.expel(2, 1) && w.commit(2, 0) && w.crash(2, 0) && w.start(2, 0)) {
		t.Fatalf("the story does not reach its recovery: %v", &w)
	}
	if w.decide(2, 0b101) {
		w.deliver(w.flight.Broker, 0)
	}
	if !w.stream(1, 0) {
		t.Fatalf("the stale leader truncates nothing: %v", &w)
	}
	for !w.hasLeader() && w.heal() {
	}
	return w.unsafe()
}

func TestWinnerFollowsNoEarlierLeader(t *testing.T) {
	if why := staleLeaderCutsWinner(t); why != "" {
		t.Error(why)
	}
}

// TestTailOfAReplacedLeaderBeatsNoWitness plays schedules that only large instances reach. Node 2 has a record of a newer epoch in place
// of the acknowledged one. The candidate has lost that one, so the logs of both other nodes continue its own.
func TestTailOfAReplacedLeaderBeatsNoWitness(t *testing.T) {
	const idle, inDoubt, withoutCache = 0, 1, 2 // the variants of a crash
	for name, c := range map[string]struct {
		caching                  bool
		candidate, witness, lost int32
	}{
		"a disk loses a write":       {false, idle, idle, 1},
		"the candidate is in doubt":  {true, withoutCache, idle, 0},
		"all witnesses are in doubt": {true, withoutCache, inDoubt, 0},
	} {
		for _, level := range []uint16{before, newest} {
			w := newWorld(&instance{level: level, minISR: 2, caching: c.caching, budget: budget{records: 2, crashes: 3, lostWrites: 1, handOvers: 1}})
			if !(w.write(0, 0) && w.stream(0, 1) && w.handOver(2, 0) && w.write(2, 0) && w.crash(2, idle) && w.start(2, 0) && w.expel(0, 2) &&
				w.commit(0, 0) && w.crash(0, c.candidate) && w.crash(1, c.witness) && w.start(0, c.lost) && w.start(1, 0) && w.recovers(0)) {
				t.Fatalf("%s, level %d: the story does not reach its recovery: %v", name, level, &w)
			}
			for !w.hasLeader() && w.heal() {
			}
			if why := w.unsafe(); why != "" || !w.hasLeader() || w.acked == 0 {
				t.Errorf("%s, level %d: %q in %v", name, level, why, &w)
			}
		}
	}
}

// TestWitnessInDoubtLeadsOnlyAfterAVerdict: node 2 has left the ISR with all three records, and both witnesses have lost some. Node 0 has
// followed a leader since, so below metadata.RecoveryLevel it would lead without a comparison if it were admitted to the ISR.
func TestWitnessInDoubtLeadsOnlyAfterAVerdict(t *testing.T) {
	for _, c := range []struct {
		level uint16
		lost  int32 // by the candidate; with all its records it also loses the epoch in which node 0 ends
		kept  set
	}{{newest, 2, 0b111}, {newest, 3, 0b111}, {before, 2, 0b111}, {before, 3, 0b011}} {
		w := newWorld(&instance{level: c.level, minISR: 2, caching: true, budget: budget{records: 3, crashes: 2, cuts: 1, handOvers: 1}})
		spread := func(leader int32, records int) bool {
			for range records {
				if !(w.write(leader, 0) && w.stream(leader, (leader+1)%nodes) && w.stream(leader, (leader+2)%nodes)) {
					return false
				}
			}
			return w.commit(leader, 0)
		}
		if !(spread(0, 2) && w.handOver(1, 0) && spread(1, 1) && w.expel(1, 2) && w.crash(0, 3) && w.start(0, 0) && w.stream(1, 0) &&
			w.cutOff(0, 0) && w.fence(0, 0) && w.crash(1, c.lost+1) && w.start(1, 0) && w.recovers(1)) {
			t.Fatalf("%+v: the story does not reach its recovery: %v", c, &w)
		}
		for !w.hasLeader() && w.heal() {
		}
		if why := w.unsafe(); why != "" || !w.hasLeader() || w.acked != c.kept {
			t.Errorf("%+v: %q in %v", c, why, &w)
		}
	}
}
