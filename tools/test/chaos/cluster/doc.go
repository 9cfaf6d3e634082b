// Package cluster runs the nodes of one cluster as processes on this machine, and injects faults into them, their network
// and their disks.
//
//	Cluster --+-- Node 1: process, Volume, address
//	          +-- Node 2
//	          +-- Node 3
//	          +-- Network: loopback, or a network namespace for each node
//
//	namespace of the tool (see Isolate)           namespace of a node
//	  bridge 10.77.0.254 -- veth -----------------  eth0 10.77.0.N
//
// On loopback, nodes can be killed, paused and restarted. With namespaces, which need root and ip(8), the connection
// between any two nodes can be cut in each direction: a neighbour entry with an unused MAC address makes packets
// disappear without an error for the sender, as a broken switch does. Packets that a node sends can be delayed or
// dropped, and its link can be slow. With disks (internal/testkit/powercut: root, FUSE, loop devices), power can be cut, flushes can
// be slow, fail or do nothing, and the disk can be full.
//
// A Node is not safe for concurrent use. Different nodes are independent.
package cluster
