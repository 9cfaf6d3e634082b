package producers

import (
	"maps"
	"slices"

	"millrace/broker/cluster/pace"
)

// SlowReplication returns the part that holds up the replication between nodes. The follower's own flushes tell its disk from a link. It
// returns false if the leaders wait for their followers alike.
func SlowReplication(nodes []Node) (pace.Finding, bool) {
	var waits []pace.Wait
	for _, n := range nodes {
		for _, id := range slices.Sorted(maps.Keys(n.FollowerMillis)) {
			waits = append(waits, pace.Wait{Leader: n.ID, Follower: id, Millis: n.FollowerMillis[id]})
		}
	}
	f, ok := pace.Blame(waits)
	if !ok {
		return f, false
	}
	longest := waits[slices.IndexFunc(waits, func(w pace.Wait) bool { return w.Millis == f.Millis })]
	i := slices.IndexFunc(nodes, func(n Node) bool { return n.ID == longest.Follower })
	if i < 0 || !pace.DiskExplains(f.Millis, nodes[i].FlushMillis, nodes[i].WALBusy) {
		return f, true
	}
	// If the leader was blamed, it waits for several disks.
	return pace.Finding{Node: f.Node, Part: pace.Disk, Leader: pace.NoNode, Millis: nodes[i].LatencyMillis()}, f.Node == longest.Follower
}

// LatencyMillis returns the time that a flush takes for the records that wait for it.
func (n Node) LatencyMillis() float64 { return max(n.CommitMillis, n.FlushMillis) }

// Awaited returns the nodes that producers wait for: leaders, and the followers that those have waited for. A node that has stepped
// back is neither, however slow its disk is. It returns all nodes if there are no producers.
func Awaited(nodes []Node) []Node {
	awaited := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool {
		return n.OnlyFollows && !slices.ContainsFunc(nodes, func(leader Node) bool {
			return leader.SlowestFollower == n.ID || leader.FollowerMillis[n.ID] > 0
		})
	})
	if len(awaited) == 0 {
		return nodes
	}
	return awaited
}
