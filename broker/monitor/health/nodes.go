package health

import (
	"fmt"

	"millrace/broker/cluster/membership"
)

// isLost reports whether a node does not respond although the rest of the cluster works, and the status has no other cause for that.
func isLost(s *membership.ClusterStatus, n *membership.NodeStatus) bool {
	member := n.ReplicaID != 0 || n.VoteMoved && n.State != membership.NodeLive
	return member && !n.Reachable && s.Controller >= 0 && n.State != membership.NodeAbsent && n.Rejection == "" && !n.DiskHangs()
}

// votersLostOnly reports whether voters are missing, all of which are lost, and the others are a quorum.
func votersLostOnly(s *membership.ClusterStatus) bool {
	all, up := s.Voters()
	lost := 0
	for _, n := range s.Nodes {
		if n.Voter && isLost(s, &n) {
			lost++
		}
	}
	return lost > 0 && up+lost == all && up > all/2
}

// lostNodes has one line for each lost node. The line of the first voter also says what is left of the quorum.
func lostNodes(r *report) {
	withQuorum := votersLostOnly(r.ClusterStatus)
	for _, n := range r.Nodes {
		if !isLost(r.ClusterStatus, &n) {
			continue
		}
		state, step := "is down", nextStep(r.ClusterStatus, &n)
		if n.State == membership.NodeLive { // the controller has not fenced it yet, or still hears it
			state, step = fmt.Sprintf("cannot be reached from node %d", r.AnsweredBy), ""
		}
		switch {
		case !withQuorum || !n.Voter:
		case step == "":
			step, withQuorum = ": "+quorumLeft(r.ClusterStatus), false
		default:
			step, withQuorum = step+". "+quorumLeft(r.ClusterStatus), false
		}
		r.add("node %d %s%s", n.ID, state, step)
	}
}

func quorumLeft(s *membership.ClusterStatus) string {
	all, up := s.Voters()
	return fmt.Sprintf("%d of %d voters can be reached; the metadata needs %d%s", up, all, all/2+1, missingVoteAdvice(s))
}

// voters reports missing voters, unless lostNodes has.
func voters(r *report) {
	if all, up := r.Voters(); up < all && !votersLostOnly(r.ClusterStatus) {
		r.add("%s", quorumLeft(r.ClusterStatus))
		if up <= all/2 {
			r.add("start the missing voters; if too many of their directories are lost for good, see millrace cluster recover --help")
		}
	}
}

// nodeStates reports the nodes that do not serve, unless lostNodes has.
func nodeStates(r *report) {
	for _, n := range r.Nodes {
		switch {
		case isLost(r.ClusterStatus, &n):
		case n.State != membership.NodeLive:
			r.add("node %d is %s%s", n.ID, n.State, nextStep(r.ClusterStatus, &n))
		case n.ReplicaID != 0 && !n.Reachable: // without a controller a dead node is not fenced
			r.add("node %d cannot be reached from node %d", n.ID, r.AnsweredBy)
		}
	}
}
