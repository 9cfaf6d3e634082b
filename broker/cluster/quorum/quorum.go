package quorum

import (
	"slices"

	"millrace/raft"
)

// Node is a member of the cluster.
type Node struct {
	ID    int32
	Rack  string
	Voter bool
	// Up means that it is live and can be reached. Fit means that it could also take a vote.
	Up, Fit bool
	// Dead marks a voter whose vote is due to move.
	Dead bool
	// Dropped marks a node between Drop and Retire. Returned means that it runs again, and waits for Retire.
	Dropped, Returned bool
}

// Nodes are all members, in the order of their ids.
type Nodes []Node

func (all Nodes) count(match func(Node) bool) (count int) {
	for _, n := range all {
		if match(n) {
			count++
		}
	}
	return count
}

func (all Nodes) voters() int { return all.count(func(n Node) bool { return n.Voter }) }

// votersIn counts the voters of a rack. A node without a rack shares none.
func (all Nodes) votersIn(rack string) int {
	return all.count(func(n Node) bool { return n.Voter && rack != "" && n.Rack == rack })
}

// with returns a copy in which a node votes or does not.
func (all Nodes) with(id int32, votes bool) Nodes {
	all = slices.Clone(all)
	all[slices.IndexFunc(all, func(n Node) bool { return n.ID == id })].Voter = votes
	return all
}

// Survives reports whether a majority of the voters is up after the failure of some nodes.
func (all Nodes) Survives(failed ...int32) bool {
	return 2*all.count(func(n Node) bool { return n.Voter && n.Up && !slices.Contains(failed, n.ID) }) > all.voters()
}

// SurvivesAnyNode reports whether no single node is indispensable.
func (all Nodes) SurvivesAnyNode() bool {
	return !slices.ContainsFunc(all, func(n Node) bool { return !all.Survives(n.ID) })
}

// CriticalRacks returns the racks that have half of the votes or more.
func (all Nodes) CriticalRacks() (racks []string) {
	for _, n := range all {
		if n.Voter && 2*all.votersIn(n.Rack) >= all.voters() && !slices.Contains(racks, n.Rack) {
			racks = append(racks, n.Rack)
		}
	}
	return racks
}

// Candidate returns the node that should get the next vote: a fit one from the rack with the fewest voters.
func (all Nodes) Candidate() (best Node, found bool) {
	for _, n := range all {
		if n.Fit && !n.Voter && (!found || all.votersIn(n.Rack) < all.votersIn(best.Rack)) {
			best, found = n, true
		}
	}
	return best, found
}

// Promotions returns the nodes that must get a vote to reach a goal. It returns nil if none is needed, or promotions do not suffice.
func (all Nodes) Promotions(goal func(Nodes) bool) (ids []int32) {
	for !goal(all) {
		next, found := all.Candidate()
		if !found || all.voters() >= raft.MaxVoters {
			return nil
		}
		all, ids = all.with(next.ID, true), append(ids, next.ID)
	}
	return ids
}

// Action is a kind of Step.
type Action int

// The actions; the package's comment describes them.
const (
	Wait Action = iota
	Drop
	Promote
	Retire
)

// Step is one change of the members.
type Step struct {
	Action Action
	Node   int32
}

// Next returns the next step. A move that has begun ends before another begins.
func (all Nodes) Next() Step {
	if !all.Survives() {
		return Step{}
	}
	if i := slices.IndexFunc(all, func(n Node) bool { return n.Dropped }); i >= 0 {
		step := all.afterDrop(all[i].ID)
		if step.Action == Wait && all[i].Returned {
			return Step{Retire, all[i].ID}
		}
		return step
	}
	for _, n := range all {
		if !n.Voter || !n.Dead {
			continue
		}
		if next, found := all.counterweight(n.ID); found {
			return Step{Promote, next.ID}
		}
		if all.with(n.ID, false).afterDrop(n.ID).Action != Wait {
			return Step{Drop, n.ID}
		}
	}
	return Step{}
}

// counterweight returns a node whose promotion leaves no rack critical, if the Drop of a dead voter would leave one. The number
// of voters must be even, as it is between an operator's two promotions: one more voter does not raise the quorum then.
func (all Nodes) counterweight(dead int32) (next Node, found bool) {
	if all.voters()%2 == 1 || all.voters() >= raft.MaxVoters || len(all.with(dead, false).CriticalRacks()) == 0 {
		return Node{}, false
	}
	next, found = all.Candidate()
	return next, found && len(all.with(next.ID, true).CriticalRacks()) == 0
}

// afterDrop returns the step that follows the Drop of a node. No promotion may make a further rack critical: a vote is never
// taken from a live node, so the rack would stay critical when the dead node has returned.
func (all Nodes) afterDrop(dropped int32) Step {
	if all.voters()%2 == 1 { // one more voter would tolerate no further failure
		return Step{Retire, dropped}
	}
	next, found := all.Candidate()
	if !found || len(all.with(next.ID, true).CriticalRacks()) > len(all.with(dropped, true).CriticalRacks()) {
		return Step{}
	}
	return Step{Promote, next.ID}
}
