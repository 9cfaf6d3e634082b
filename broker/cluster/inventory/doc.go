// Package inventory describes a node's data directories and replicas for the planner (raft/controller/plan). It has no state, and
// its calls block on the disks.
package inventory
