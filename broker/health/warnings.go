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
	openNodes(&r)
	unusedDirs(&r)
	return r.lines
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
