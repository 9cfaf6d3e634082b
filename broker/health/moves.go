package health

import (
	"fmt"
	"time"

	"millrace/broker/membership"
	"millrace/raft"
)

// nextStep says what to do about a node that is not live, as the end of a sentence. It is empty if the controller has not
// reported.
func nextStep(s *membership.ClusterStatus, n *membership.NodeStatus) string {
	if s.Balance == nil || n.State == membership.NodeStopping || !n.MaintenanceUntil.IsZero() {
		return ""
	}
	switch {
	case n.Replicas == 0:
		return fmt.Sprintf(", and holds no replica: start it, or remove it with millrace cluster remove %d", n.ID)
	case n.Draining:
		return fmt.Sprintf(", and is being drained: when it holds no replica, run millrace cluster remove %d", n.ID)
	case lacksNodes(s, n.ID):
		return ": start it. If it is lost, replace it: " + replacement(n)
	}
	return fmt.Sprintf(": start it. If it is lost, run millrace cluster drain %d, then millrace cluster remove %d", n.ID, n.ID)
}

// replacement returns the steps that replace a lost node by an empty one with the same id.
func replacement(n *membership.NodeStatus) string {
	vote := ""
	if n.Voter {
		vote = fmt.Sprintf("millrace cluster add %d and ", n.ID)
	}
	return fmt.Sprintf("millrace cluster remove %[1]d --force, start an empty node %[1]d with --join, then %[2]smillrace cluster drain %[1]d --undo", n.ID, vote)
}

// lacksNodes reports whether some replicas of a node have no other node to go to.
func lacksNodes(s *membership.ClusterStatus, node int32) bool {
	for _, o := range s.Balance.Obstacles {
		if o.Node == node && o.Reason == raft.MoveRepair && o.NeedsNode {
			return true
		}
	}
	return false
}

// obstacles reports pauses, maintenance, and what should move and does not. They do not make the cluster less available.
func obstacles(r *report) {
	for _, n := range r.Nodes {
		if !n.MaintenanceUntil.IsZero() {
			r.add("node %d is in maintenance until %s; millrace cluster maintenance %d --undo ends that", n.ID, n.MaintenanceUntil.UTC().Format(time.RFC3339), n.ID)
		}
	}
	if r.Balance == nil {
		return
	}
	if until := r.Balance.PausedUntil; !until.IsZero() {
		r.add("moves are paused until %s; millrace cluster pause --undo ends that", until.UTC().Format(time.RFC3339))
	}
	for _, o := range r.Balance.Obstacles {
		r.add("%s", o)
	}
}
