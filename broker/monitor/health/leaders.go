package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"millrace/broker/cluster/membership"
)

// waitingList names the first of count partitions, each with the nodes for which it waits.
func waitingList(first []membership.LeaderlessPartition, count int) string {
	var names []string
	for _, l := range first {
		if len(l.Nodes) == 0 {
			names = append(names, fmt.Sprintf("%s:%d", l.Topic, l.Partition))
		} else {
			names = append(names, fmt.Sprintf("%s:%d %v", l.Topic, l.Partition, l.Nodes))
		}
	}
	text := strings.Join(names, ", ")
	if more := count - len(names); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// uncleanElection returns the command for the partitions of a list that belong to its first topic.
func uncleanElection(list []membership.LeaderlessPartition) string {
	var indexes []string
	for _, l := range list {
		if l.Topic == list[0].Topic {
			indexes = append(indexes, fmt.Sprint(l.Partition))
		}
	}
	return fmt.Sprintf("millrace topic elect-leader %s --unclean --partitions %s", list[0].Topic, strings.Join(indexes, ","))
}

// leaderless names the partitions without a leader, and how to get one. It names an unclean election only for partitions that it
// has listed, and only when no node that could spare it is starting.
func leaderless(s *membership.ClusterStatus) string {
	text := waysToALeader(s)
	if partial := s.Partitions.Partial; len(partial) > 0 && slices.ContainsFunc(s.Nodes, isAway) {
		text += fmt.Sprintf(". These replicas are still copying their partition from its start, so they are not elected while a node is away: %s. "+
			"Electing one by command, or replacing the absent nodes, gives up all records that it has not copied yet, old ones too", waitingList(partial, len(partial)))
	}
	return text
}

// waysToALeader is leaderless without the warning about partial copies.
func waysToALeader(s *membership.ClusterStatus) string {
	p := &s.Partitions
	if len(p.Leaderless) == 0 {
		return ": start the nodes that hold them"
	}
	text := ": " + waitingList(p.Leaderless, p.Offline-p.Waiting)
	starting := func(id int32) bool {
		n, _ := s.Node(id)
		return n.Reachable && n.State == membership.NodeFenced && !n.DiskHangs()
	}
	var lost, waiting []membership.LeaderlessPartition
	for _, l := range p.Leaderless {
		if len(l.Nodes) == 0 {
			lost = append(lost, l)
		} else if !slices.ContainsFunc(l.Nodes, starting) {
			waiting = append(waiting, l)
		}
	}
	switch {
	case len(lost) == len(p.Leaderless) && slices.ContainsFunc(s.Nodes, isAway):
		return text + fmt.Sprintf(". No node is known to have all their records. First start the nodes that are down, because the election takes "+
			"the longest log of the live ones; then %s goes on with what is left", uncleanElection(lost))
	case len(lost) == len(p.Leaderless) && len(lost) == p.Offline && slices.ContainsFunc(lost, func(l membership.LeaderlessPartition) bool { return l.Topic != lost[0].Topic }):
		return text + ". No node is known to have all their records: millrace topic elect-leader --all --unclean goes on with what is left"
	case len(lost) == len(p.Leaderless):
		return text + fmt.Sprintf(". No node is known to have all their records: %s goes on with what is left", uncleanElection(lost))
	case len(waiting) == 0:
		return text + ". They get a leader when one of the nodes in brackets has finished its start"
	}
	return text + fmt.Sprintf(". Start one of the nodes in brackets%s. Only if their disks are lost for good, %s goes on with what another replica has, "+
		"where there is one", orItsDirectory(s, waiting), uncleanElection(waiting))
}

// orItsDirectory continues the advice to start a node, if one that the partitions wait for already runs without a data directory.
func orItsDirectory(s *membership.ClusterStatus, waiting []membership.LeaderlessPartition) string {
	for _, l := range waiting {
		for _, id := range l.Nodes {
			if n, _ := s.Node(id); HasOfflineDir(&n) {
				return ", or bring back its offline data directory"
			}
		}
	}
	return ""
}

func isAway(n membership.NodeStatus) bool { return n.State != membership.NodeLive && n.Replicas > 0 }

// comparisons reports elected replicas that wait for other nodes.
func comparisons(r *report) {
	for _, n := range r.Nodes {
		w := n.Comparing
		if w == nil {
			continue
		}
		end := fmt.Sprintf("Start one of them%s; otherwise node %d goes on without them in %v",
			orItsDirectory(r.ClusterStatus, w.First), n.ID, w.Left.Duration().Round(time.Second))
		switch {
		case w.Cached > 0:
			end = fmt.Sprintf("%d of them may have lost the records that write.caching had only in memory, and wait without a limit. Start the nodes in brackets%s. "+
				"If they will not return, millrace cluster end-waits goes on without them, which may lose the acknowledged records of the last second before the crash",
				w.Cached, orItsDirectory(r.ClusterStatus, w.First))
		case w.Endless:
			end = fmt.Sprintf("Node %d may lack acknowledged records, so it waits until the node that has them is live or stops. If that does not happen, %s goes on, and loses them",
				n.ID, uncleanElection(w.First))
		}
		r.add("%d partition(s) cannot be read or written until node %d has compared their logs with those of %s: %s. %s",
			w.Count, n.ID, awaitedNodes(w.First), waitingList(w.First, w.Count), end)
	}
}

// awaitedNodes names the nodes for which some partitions wait.
func awaitedNodes(list []membership.LeaderlessPartition) string {
	var ids []int32
	for _, l := range list {
		ids = append(ids, l.Nodes...)
	}
	slices.Sort(ids)
	var names []string
	for _, id := range slices.Compact(ids) {
		names = append(names, fmt.Sprint("node ", id))
	}
	return cmp.Or(strings.Join(names, " and "), "the other replicas")
}

// stoppedReplicas reports the replicas that have stopped themselves, each with its reason.
func stoppedReplicas(r *report) {
	for _, n := range r.Nodes {
		if n.Stopped == nil {
			continue
		}
		for _, s := range n.Stopped.First {
			r.add("the replica of %s:%d on node %d serves nothing: %s. %s", s.Topic, s.Partition, n.ID, s.Reason, afterStop(n.ID, s))
		}
		if more := n.Stopped.Count - len(n.Stopped.First); more > 0 {
			r.add("%d more replica(s) on node %d have stopped themselves; its log names them", more, n.ID)
		}
	}
}

// afterStop says how a stopped replica returns to service.
func afterStop(node int32, s membership.StoppedReplica) string {
	if !s.LeaderLacks {
		return fmt.Sprintf("Restart node %d", node)
	}
	elect := uncleanElection([]membership.LeaderlessPartition{{Topic: s.Topic, Partition: s.Partition}})
	if s.Leader < 0 {
		return fmt.Sprintf("To keep its records, restart node %d while the former leader stays down, and run %s", node, elect)
	}
	// The other in-sync replicas must stop being eligible, but their nodes may be needed for the quorum.
	return fmt.Sprintf("To keep its records instead of those that node %[1]d has taken since: millrace config set topic:%[3]s min.insync.replicas=1; "+
		"millrace topic reassign %[3]s --replicas %[4]d:%[1]d,%[2]d --wait; stop node %[1]d; restart node %[2]d; %[5]s; start node %[1]d. "+
		"Then restore the replicas and the setting", s.Leader, node, s.Topic, s.Partition, elect)
}
