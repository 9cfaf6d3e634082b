package replica

import (
	"math/rand/v2"
	"testing"
)

func TestWatchListHasThoseThatJoinedAndDidNotLeave(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	var l watchList
	all := make([]watcher, 20)
	for range 100 {
		want := map[ProgressWaiter]bool{}
		for range 50 {
			if w := &all[rng.IntN(len(all))]; rng.IntN(2) == 0 {
				l.add(w)
				want[w] = true
			} else {
				l.remove(w)
				delete(want, w)
			}
		}
		got := l.take()
		for _, w := range got {
			if !want[w] {
				t.Fatal("a watcher that has left is in the list, or one is in it twice")
			}
			delete(want, w)
		}
		if len(want) > 0 || len(l.index) > 0 {
			t.Fatalf("%d watchers are missing, and %d are left in the index", len(want), len(l.index))
		}
		l.giveBack(got)
	}
}
