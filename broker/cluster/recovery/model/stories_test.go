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
