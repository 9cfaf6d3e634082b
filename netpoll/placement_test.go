package netpoll

import (
	"slices"
	"testing"
	"time"
)

func TestConnectionsArePlacedByLoad(t *testing.T) {
	for _, c := range []struct {
		name  string
		busy  []time.Duration // in the first window
		conns []int64
		at    time.Duration
		come  int
		want  []int64
	}{
		{"idle loops get equal numbers", []time.Duration{0, loadWindow / 20, 0}, []int64{0, 0, 3}, loadWindow, 9, []int64{4, 4, 4}},
		{"one connection keeps its loop busy", []time.Duration{loadWindow, 0, 0}, []int64{1, 100, 100}, loadWindow, 20, []int64{1, 110, 110}},
		{"the load has ended", []time.Duration{loadWindow, 0, 0}, []int64{1, 100, 100}, 4 * loadWindow, 20, []int64{21, 100, 100}},
		{"many come at once", []time.Duration{loadWindow / 2, loadWindow / 2, 0}, []int64{10, 10, 10}, loadWindow, 150, []int64{55, 55, 70}},
	} {
		s := newServer(t, Options{Loops: 3}, &hooks{})
		for i, l := range s.loops {
			l.load.add(c.busy[i], loadWindow)
			s.open[i].Store(c.conns[i])
		}
		for range c.come {
			s.open[s.leastLoaded(c.at)].Add(1)
		}
		got := []int64{s.open[0].Load(), s.open[1].Load(), s.open[2].Load()}
		if !slices.EqualFunc(got, c.want, func(a, b int64) bool { return max(a-b, b-a) <= 1 }) {
			t.Errorf("%s: the loops have %v connections, want %v", c.name, got, c.want)
		}
	}
}
