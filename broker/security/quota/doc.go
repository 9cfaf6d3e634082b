// Package quota counts what clients use of a broker, and computes throttle times for clients that exceed their
// quotas. Its rules are Kafka's: Table.Of determines which quotas apply to a client, Counter computes the throttle
// times.
//
//	metadata ── Set ──> limits ─┐
//	                            ├─ Of ──> Client ── Produced, Fetched, Took ──> throttle time
//	user, client id ────────────┘           │
//	                                 Counter, shared by all clients of the same quota
//
// Two rules go beyond Kafka's, so that a batch of any size gets through and the average rate still holds: bytes above the
// quota of a window remain a debt (bytes.go), and the connections that share a quota take turns (turn.go).
//
// The package has no connections, no clock and no I/O: callers pass the time since a fixed point.
//
// # Memory
//
// A default quota for client ids gives each client id its own counter, so that clients determine the number of
// counters. A counter is dropped once it has the same effect as a new one, some ten seconds after its last use, or
// when its debt is paid. Above countersMax the new clients of one quota share a counter, and so do client ids with the same first nameMax bytes.
//
// # Threads
//
// A Table is safe for concurrent use. No lock is held for longer than a check of some hundred counters. Lock order:
// Table.mu, Counter.mu. A busy counter that is well below its limit gives each event loop credit, which needs no lock (credit.go).
package quota
