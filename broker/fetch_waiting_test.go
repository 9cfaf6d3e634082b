package broker

import (
	"testing"

	"millrace/netpoll"
)

func TestWaitingPartitionsUseTheAllowanceOfTheirLoopFirst(t *testing.T) {
	srv, err := netpoll.New(netpoll.Options{Loops: 2}, nil)
	if err != nil {
		t.Fatal(err)
	}
	srv.StartLoops()
	defer func() { _ = srv.Shutdown(t.Context()) }()
	var w waitingParts
	w.limit(srv, 1600)
	steps := []struct {
		loop int
		n    int64
		want waitCharge
	}{{0, 60, chargedOwn}, {0, 60, chargedShared}, {0, 1540, chargedShared}, {0, 60, uncharged}, {1, 100, chargedOwn}, {1, 1, uncharged}}
	for i, s := range steps {
		if got := w.add(srv.Loops()[s.loop], s.n); got != s.want {
			t.Errorf("request %d is charged as %d, want %d", i, got, s.want)
		}
	}
	for _, s := range steps {
		w.remove(srv.Loops()[s.loop], s.n, s.want)
	}
	if n := w.Load(); n != 0 {
		t.Errorf("%d partitions are still counted", n)
	}
}
