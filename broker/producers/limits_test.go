package producers

import (
	"strings"
	"testing"
)

func TestNoMoreProducersAreAdvisedWhileTheClusterIsTheLimit(t *testing.T) {
	slow := Node{ID: 3, FlushMillis: 900, BytesPerFlush: 8 << 10, WALBusy: 1}
	for _, tc := range []struct {
		requestMillis float64
		node          Node
		want          string
	}{
		{1200, slow, "The disk of node 3 is slow: a flush takes 900 ms"},
		{7, slow, "add producers"}, // the producer does not depend on that node
		{80, Node{ID: 2, FlushMillis: 60, BytesPerFlush: 16 << 20, WALBusy: 1}, "The disk of node 2 writes at its full speed"},
		{600, Node{ID: 1, FollowerShare: 0.95, SlowestFollower: 3}, "node 1 mostly waits for its follower 3"},
		{600, Node{ID: 1, FollowerShare: 0.95, SlowestFollower: 3, FollowerMillis: &map[int32]float64{2: 550, 3: 580}}, "waits for the link of node 1"},
	} {
		s := wellTuned(FranzGo)
		s.RequestMillis, s.nodes[1] = tc.requestMillis, tc.node
		if a := advise(s); !strings.Contains(a.Reason, tc.want) || strings.Contains(a.Reason, "add producers") != (tc.want == "add producers") {
			t.Errorf("%+v: %+v", tc, a)
		}
	}
}
