package raft

import (
	"slices"

	"millrace/raft/transport"
)

// resolve returns a known address of a replica. It prefers that of the last handshake to those in the metadata, in
// the operator's list of peers and in the peer book. It leaves out stored addresses that were given up (formerAddresses).
func (k *clusterNode) resolve(replica uint64) (transport.Target, bool) {
	m := k.n.Image()
	to := transport.Target{NodeID: transport.NoNode, ReplicaID: replica}
	var addrs []string
	add := func(a string) {
		if a != "" && !slices.Contains(addrs, a) {
			addrs = append(addrs, a)
		}
	}
	var givenUp []string
	if known := m.Replicas[replica]; known != nil {
		givenUp = k.givenUp(m, known.NodeID)
	}
	addStored := func(a string) {
		if !slices.Contains(givenUp, a) {
			add(a)
		}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	add(k.seen[replica])
	if known := m.Replicas[replica]; known != nil {
		if known.Removed {
			return to, false
		}
		to.NodeID = known.NodeID
		addStored(known.Addr)
	} else if k.members[replica] != "" && len(k.members) > 1 {
		to.NodeID = int32(replica - 1)
	}
	for _, p := range k.c.Peers {
		if p.NodeID == to.NodeID {
			add(p.Addr)
		}
	}
	addStored(k.book.addr(replica))
	if len(addrs) == 0 {
		return to, false
	}
	// This is the address after the one that failed last. It stays the same for as long as it works.
	to.Addr = addrs[(slices.Index(addrs, k.failed[replica])+1)%len(addrs)]
	return to, true
}

// unreached makes resolve return the next address of a replica.
func (k *clusterNode) unreached(to transport.Target) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.failed[to.ReplicaID] = to.Addr
}

// target resolves the address of a node's raft replica.
func (k *clusterNode) target(nodeID int32) (transport.Target, bool) {
	for _, r := range k.n.Image().Replicas {
		if r.NodeID == nodeID && !r.Removed {
			return k.resolve(r.ID)
		}
	}
	for _, p := range k.c.Peers {
		if p.NodeID == nodeID {
			return transport.Target{Addr: p.Addr, NodeID: nodeID}, true
		}
	}
	return transport.Target{}, false
}

// Target returns the cluster port of a node, for Port().Dial and package calls.
func (n *Node) Target(nodeID int32) (transport.Target, bool) {
	if n.cluster == nil {
		return transport.Target{}, false
	}
	return n.cluster.target(nodeID)
}

// TargetReplica returns the cluster port of a raft replica.
func (n *Node) TargetReplica(replica uint64) (transport.Target, bool) {
	if n.cluster == nil {
		return transport.Target{}, false
	}
	return n.cluster.resolve(replica)
}

// ShuttingDown reports whether a node has begun a controlled shutdown and has not registered again since.
func (n *Node) ShuttingDown(nodeID int32) bool {
	b := n.Image().Broker(nodeID)
	return b != nil && b.ShuttingDown
}

// Registered returns the address of the cluster port that a node's broker registered; "" if there is none. Target may
// return an older address.
func (n *Node) Registered(nodeID int32) string {
	for _, r := range n.Image().Replicas {
		if r.NodeID == nodeID && !r.Removed {
			return r.Addr
		}
	}
	return ""
}
