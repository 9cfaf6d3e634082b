// Package plan decides which replicas move where: between nodes, and between the data directories of a node.
//
//	Input (image, reports of the nodes, rates, policy, time) + Memory --> Plan --> Round: moves, obstacles
//
// A round builds a model of all directories, in which running moves count as done. It then works through its goals in a
// fixed order, and no step undoes an earlier one:
//
//	running.go  follows the running moves; cancel.go ends those that cannot end or have lost their reason
//	repair.go   rebuilds the replicas of dead nodes and offline directories, and those that stay out of sync
//	replace.go  empties drained nodes and directories, and chooses the targets for repair too
//	relief.go   moves replicas off directories that are filling
//	racks.go    spreads partitions over more racks; owed_racks.go notes those that the planner has given up
//	balance.go  evens out the load: first by preferred leaders, then by replicas, then between a node's directories
//	successors.go  reorders followers, so that the partitions of a failed node go to all others
//
// transfers.go measures the replicas that lack records, progress.go sums that up, and setbacks.go limits the attempts.
//
// Plan returns only what may start now. Predict runs the same steps to their end, for dry runs and for refusals.
// Replicate and CheckRoom use the model for the reassignments of operators. docs/internals/balancing-rules.md lists the
// rules and their tests.
//
// The package is deterministic: it has no clock, goroutine or randomness, and no result depends on the order of a map.
// A Memory and a Meter must be used by one goroutine at a time.
package plan
