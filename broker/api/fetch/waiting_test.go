package fetch

import "testing"

func TestWaitingPartitionsUseTheAllowanceOfTheirLoopFirst(t *testing.T) {
	var w waitingParts
	w.limit(2, 1600)
	steps := []struct {
		loop int
		n    int64
		want waitCharge
	}{{0, 60, chargedOwn}, {0, 60, chargedShared}, {0, 1540, chargedShared}, {0, 60, uncharged}, {1, 100, chargedOwn}, {1, 1, uncharged}}
	for i, s := range steps {
		if got := w.add(s.loop, s.n); got != s.want {
			t.Errorf("request %d is charged as %d, want %d", i, got, s.want)
		}
	}
	for _, s := range steps {
		w.remove(s.loop, s.n, s.want)
	}
	if n := w.load(); n != 0 {
		t.Errorf("%d partitions are still counted", n)
	}
}
