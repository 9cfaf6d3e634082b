package membership

import (
	"context"
	"net"

	"millrace/raft/calls"
)

// Open reports whether anyone who can reach the cluster port from another machine can act as a node.
func (c *ClusterOptions) Open() bool {
	if c == nil || len(c.Secret) > 0 || c.TLS != nil && !c.TLS.Optional() {
		return false
	}
	host, _, err := net.SplitHostPort(c.RaftAddr)
	return err == nil && !isLocal(host)
}

func isLocal(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || host == "localhost" || ip != nil && ip.IsLoopback()
}

// openHere lists the addresses of this node that anyone may use.
func (n *node) openHere() []string {
	open := n.o.Report().OpenListeners
	if n.o.Cluster.Open() {
		open = append(open, "cluster port "+n.o.Cluster.RaftAddr)
	}
	return open
}

// askOpen sets NodeStatus.Open of each node that can be reached.
func (o *Operator) askOpen(ctx context.Context, nodes map[int32]*NodeStatus) {
	var others []int32
	for id, n := range nodes {
		if id == o.opts.NodeID {
			n.Open = o.open()
		} else if n.Reachable {
			others = append(others, id)
		}
	}
	open, _ := openMethod.CallAll(ctx, o.meta, others, calls.None{})
	for id, addresses := range open {
		nodes[id].Open = addresses
	}
}
