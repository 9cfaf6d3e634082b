// Package stopturn lets the nodes of a cluster take turns to stop. A supervisor may ask several nodes to stop at once, or
// one while another is catching up: Kubernetes updates two StatefulSets side by side, and before version 1.37 it
// replaces a pod although another one is not ready. A node that calls Await goes on serving until the nodes that stay
// have a quorum and keep min.insync.replicas of its partitions.
//
// # Mutual exclusion
//
// A node first announces that it is going, then asks the others, then reads the metadata. Of two nodes that do this at
// the same time at least one sees the announcement of the other and does not count on it. If it needs that node, it
// withdraws its own announcement and tries again after a random pause.
//
// Only a node that was asked to stop serves the method of the cluster port. So a node that does not know the method
// stays. Nothing is stored.
package stopturn
