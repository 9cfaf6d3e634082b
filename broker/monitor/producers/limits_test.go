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

func TestAdviceNamesWriteCachingOnlyWhereItHelps(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*subject)
		kind   string
		named  bool
	}{
		{"small flushes", func(*subject) {}, "none", true},
		{"a caller that waits for each record", func(s *subject) { s.sends(1500, 1) }, "async", true},
		{"a caching topic", func(s *subject) { s.caching = true }, "none", false},
		{"transactions", func(s *subject) { s.Transactional = true }, "none", false},
		{"fast flushes", func(s *subject) { s.nodes[0].FlushMillis = 0.1 }, "none", false},
		{"large flushes", func(s *subject) { s.nodes[0].BytesPerFlush = 1 << 20 }, "none", false},
		{"a caching topic on a slow disk", func(s *subject) { s.caching, s.RequestMillis, s.nodes[0].FlushMillis = true, 20, 60 }, "none", false},
		{"a caching topic on a disk that hangs", func(s *subject) { s.caching, s.RequestMillis, s.nodes[0].FlushMillis = true, 400, 900 }, "disk", false},
	} {
		s := wellTuned(Java)
		s.nodes[0].FlushMillis = 4
		c.change(s)
		if a := advise(s); a.Kind != c.kind || strings.Contains(a.Reason, "write.caching") != c.named {
			t.Errorf("%s: %+v", c.name, a)
		}
	}
}
