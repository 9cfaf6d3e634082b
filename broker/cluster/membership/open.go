package membership

import (
	"context"
	"errors"
	"net"

	"millrace/raft/calls"
	"millrace/raft/transport"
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
	open, failed := openMethod.CallAll(ctx, o.meta, others, calls.None{})
	for _, id := range others {
		n := nodes[id]
		n.Open = open[id]
		if host, _, _ := net.SplitHostPort(n.Address); errors.Is(failed[id], transport.ErrNoMethod) && !isLocal(host) {
			n.Open = []string{n.Address} // its version has no authentication
		}
	}
}
