// Package balance feeds the planner (raft/controller/plan) and carries out its moves. Every node has a Balancer:
//
//	every node   reports its directories and replicas (report.go), tells the metadata when it is short of space,
//	             and limits the copying of the planner's moves (limit.go)
//	controller   asks all nodes for their reports, plans a round, and starts its moves (round.go)
//	any node     takes the commands of operators, and passes those to the controller that need its memory (commands.go, stop.go)
//
// A standalone broker is its own controller. Reports and rates are never stored; the metadata has only the decisions.
//
// # Threads and locks
//
// All methods are safe for concurrent use. Rounds run on the goroutine of Run or of a command, and hold
// Balancer.planning, also while they wait for other nodes. They hold no lock that heartbeats need. Balancer.mu is a leaf
// lock. CopyRate and Copies take no lock, because replication calls them for every batch.
package balance
