// Package elector starts the Raft elections of a test's cluster.
//
// A short election timeout moves the leader whenever the machine pauses, and a long one makes every start slow. An Elector
// sees all nodes, so it knows when none of them leads, and starts an election only then. The nodes keep long timeouts.
package elector
