// Package health turns the status of a cluster into sentences for an operator. The command "cluster status" and the admin
// page print the same ones.
//
// A new kind of problem takes a field in membership.NodeStatus or membership.PartitionSummary, and a function in the list
// checks. If the field names no topic, user, path or address, Public should copy it.
//
// The package does no I/O and has no state.
package health
