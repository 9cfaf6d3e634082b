package producers

import (
	"reflect"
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
		{1200, Node{ID: 3, FlushMillis: 450, CommitMillis: 900}, "a flush takes 900 ms"},
		{40, Node{ID: 3, FlushMillis: 150, WALBusy: 1, BytesPerFlush: 1 << 20, OnlyFollows: true}, "add producers"}, // it has stepped back
		{80, Node{ID: 2, FlushMillis: 60, BytesPerFlush: 16 << 20, WALBusy: 1}, "The disk of node 2 writes at its full speed"},
		{600, Node{ID: 1, FollowerShare: 0.95, SlowestFollower: 3}, "no node stands out"},
		{600, Node{ID: 1, FollowerShare: 0.95, SlowestFollower: 3, FollowerMillis: map[int32]float64{2: 550, 3: 580}}, "waits for the link of node 1"},
	} {
		s := wellTuned(FranzGo)
		s.RequestMillis, s.nodes[1] = tc.requestMillis, tc.node
		if a := advise(s); !strings.Contains(a.Reason, tc.want) || strings.Contains(a.Reason, "add producers") != (tc.want == "add producers") {
			t.Errorf("%+v: %+v", tc, a)
		}
	}
}

func TestOnlyLeadersAndTheirInSyncFollowersAreAwaited(t *testing.T) {
	leader := Node{ID: 1, SlowestFollower: 2, FollowerMillis: map[int32]float64{2: 3, 3: 1}}
	follower := func(id int32) Node { return Node{ID: id, SlowestFollower: -1, OnlyFollows: true} }
	nodes := []Node{leader, follower(2), follower(3), follower(4)}
	if got := Awaited(nodes); !reflect.DeepEqual(got, nodes[:3]) {
		t.Errorf("awaited: %+v", got)
	}
	if got := Awaited(nodes[1:]); !reflect.DeepEqual(got, nodes[1:]) {
		t.Errorf("awaited without producers: %+v", got)
	}
}
