package netpoll

import (
	"slices"
	"sync"
	"testing"
)

func TestAnOutboxPostsOneListToEachLoopInOrder(t *testing.T) {
	s := newServer(t, Options{Loops: 3}, &hooks{})
	s.StartLoops()
	o := s.NewOutbox()
	for range 2 {
		var ran [2][]int
		var all sync.WaitGroup
		before := s.Stats().Posts
		for i := range 100 {
			all.Add(1)
			o.Add(s.Loops()[i%2], taskFunc(func() {
				ran[i%2] = append(ran[i%2], i)
				all.Done()
			}))
		}
		o.Post()
		o.Post()
		all.Wait()
		if posts := s.Stats().Posts - before; posts != 2 {
			t.Errorf("%d posts for the tasks of two loops", posts)
		}
		for loop, order := range ran {
			if len(order) != 50 || !slices.IsSorted(order) {
				t.Errorf("loop %d ran %v", loop, order)
			}
		}
	}
}
