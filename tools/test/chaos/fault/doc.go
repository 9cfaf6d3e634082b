// Package fault injects faults into a cluster, one or two at a time, and reverts them.
//
// Catalog returns the faults that the cluster's setup supports, and the reasons for those that it does not. Plan is a
// sequence of faults that depends only on the seed: the same seed and the same kind of cluster give the same faults with
// the same pauses between them. A fault returns an error if a node does not stop cleanly, or does not start again.
package fault
