package health

import (
	"slices"
	"strings"
	"time"

	"millrace/broker/membership"
)

// Warnings returns what an operator should know although the cluster works.
func Warnings(s *membership.ClusterStatus, now time.Time) []string {
	r := report{ClusterStatus: s, now: now}
	expiringCertificates(&r)
	twoVoters(&r)
	openNodes(&r)
	unusedDirs(&r)
	obstacles(&r)
	otherTokenSecrets(&r)
	return r.lines
}

// twoVoters reports a quorum that survives no failure, although another node could vote.
func twoVoters(r *report) {
	spare := slices.IndexFunc(r.Nodes, func(n membership.NodeStatus) bool { return !n.Voter && !n.Draining && n.State == membership.NodeLive })
	if voters, _ := r.Voters(); voters == 2 && spare >= 0 {
		r.add("only 2 nodes vote, so the loss of either stops the metadata; millrace cluster add %d adds a third", r.Nodes[spare].ID)
	}
}

// openNodes reports the nodes whose clients may do everything. That is not a problem, because a cluster may run in a
// trusted network. A node that listens on loopback only is named while others have an authorizer.
func openNodes(r *report) {
	protected := slices.ContainsFunc(r.Nodes, func(n membership.NodeStatus) bool { return n.Authorizer != nil && *n.Authorizer })
	for _, n := range r.Nodes {
		switch {
		case len(n.Open) > 0:
			r.add("node %d is open: whoever reaches %s may do everything, in the whole cluster; --secure protects it", n.ID, strings.Join(n.Open, " or "))
		case protected && n.Authorizer != nil && !*n.Authorizer:
			r.add("node %d is open: it has no authorizer, so its clients, also those on loopback, may do everything, in the whole cluster; --secure protects it", n.ID)
		}
	}
}

// otherTokenSecrets reports the nodes that lack the secret for delegation tokens that most nodes have.
func otherTokenSecrets(r *report) {
	var usual *membership.NodeStatus
	count := map[int]int{}
	for i, n := range r.Nodes {
		if n.TokenSecret != nil && *n.TokenSecret != 0 {
			if count[*n.TokenSecret]++; usual == nil || count[*n.TokenSecret] > count[*usual.TokenSecret] {
				usual = &r.Nodes[i]
			}
		}
	}
	for _, n := range r.Nodes {
		switch {
		case usual == nil || n.TokenSecret == nil:
		case *n.TokenSecret == 0:
			r.add("node %d has no delegation.token.secret.key, unlike node %d: clients with a delegation token cannot authenticate there", n.ID, usual.ID)
		case *n.TokenSecret != *usual.TokenSecret:
			r.add("node %d has another delegation.token.secret.key than node %d: each refuses the delegation tokens that the other has issued", n.ID, usual.ID)
		}
	}
}
