package dirs

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// idleDir returns one of several directories, which has no engine.
func idleDir() *Dir {
	d := newDirs(Options{})
	d.list = []*Dir{{all: d}, {all: d}}
	return d.list[1]
}

func TestReadsTakeTurnsOnFewReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, proceed := idleDir(), make(chan struct{})
		var running atomic.Int32
		for range readersMax[Backlog] - 1 {
			dir.Go(Backlog, func() { running.Add(1); <-t.Context().Done() })
		}
		var order []int
		var reads []*Read
		for i := range 4 {
			reads = append(reads, dir.Go(Backlog, func() { running.Add(1); <-proceed; order = append(order, i) }))
		}
		if synctest.Wait(); int(running.Load()) != readersMax[Backlog] || !dir.Crowded() || reads[0].Cancel() || !reads[2].Cancel() {
			t.Fatalf("%d reads run, or the wrong ones are queued", running.Load())
		}
		if !dir.Go(Search, func() {}).Await(nil) {
			t.Error("a search waits behind old records")
		}
		woken := false
		if reads[3].Await(func() { woken = true }) {
			t.Error("a queued read has ended")
		}
		close(proceed)
		if synctest.Wait(); !slices.Equal(order, []int{0, 1, 3}) || !woken || dir.Crowded() {
			t.Errorf("the order is %v, and the late caller was woken: %t", order, woken)
		}
	})
}

func TestClosingWaitsForTheReadsThatHaveBegun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, proceed := idleDir(), make(chan struct{})
		var begun atomic.Int32
		var closed atomic.Bool
		for range readersMax[Search] + 3 {
			dir.Go(Search, func() { begun.Add(1); <-proceed })
		}
		go func() { dir.readers.close(); closed.Store(true) }()
		if synctest.Wait(); closed.Load() {
			t.Error("the engine would be closed under its reads")
		}
		dir.Go(Backlog, func() { begun.Add(1) })
		close(proceed)
		if synctest.Wait(); !closed.Load() || int(begun.Load()) != readersMax[Search] {
			t.Errorf("closed: %t, after %d reads", closed.Load(), begun.Load())
		}
	})
}
