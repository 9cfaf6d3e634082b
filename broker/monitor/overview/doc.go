// Package overview collects the state of the whole cluster on any of its nodes, for the admin page and the metrics of
// consumer groups. The nodes ask each other over the cluster port, so a collection needs no client credentials.
//
//	Status   membership's status, and every node's traffic counters
//	Topics   the metadata, and the offsets and sizes from the leaders       Topic   the same for one topic, by partition
//	Groups   each coordinator's groups, with the lag that it has measured   Group   one group, measured by this node
//
// Producers has what the clients of all brokers send during a few seconds (package producers), and Clients all that they do
// (package clients).
//
// # Cost
//
// Nothing is collected without a caller. Callers share each collection, and it is repeated only after a pause that grows
// with its size (shared.go). A lag in time needs a read of the log. Leaders cache those reads and limit their rate
// (timestamps.go). Only the last stable offsets are watched all the time, to tell lasting transactions from brief ones (standstills.go).
//
// # Incomplete results
//
// A node that does not respond is no error. Its figures are lag.Unknown, and Collected.Missing says what is missing. Nodes
// of a version without this package report only their log end offsets.
//
// # Threads and locks
//
// A Collector is safe for concurrent use. Its methods block, so event loops must not call them. Results are shared and
// must not be modified. A coordinator's lock is held only while its groups are copied.
package overview
