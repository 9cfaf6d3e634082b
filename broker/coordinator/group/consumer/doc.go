// Package consumer is a consumer group of KIP-848. The coordinator computes the target assignment. Each member moves to
// its target separately, in the answers to its heartbeats. The group may contain members with the classic protocol while
// an application is upgraded.
//
//	members, subscriptions, topics change ---> group epoch
//	                                               |  package assign, at once or as a job
//	                                               v
//	                                          target epoch, a target for each member
//	                                               |  heartbeats of each member
//	                                               v
//	            Stable --------> Revoking --------> Waiting --------> Stable, in the target epoch
//	                    must revoke       other members    has all
//	                    partitions first  own some         partitions
//
// # State
//
// State that must survive a failover is in records, with one value for each key. Only Group.apply changes it: Replay
// applies the records of the log, and a Step its own new ones. A Step keeps the old values, so that it can be undone.
// Deadlines are not in the log. They all restart after a load.
//
// # Invariants
//
//   - A partition has at most one owner. It gets a new one only when the old one has confirmed the revocation, has left or was
//     removed.
//   - A member's epoch is the target epoch that it has reached, and never decreases.
//   - If only a prefix of a Step's records survives, the group that is loaded from it becomes stable again.
//
// # Cost
//
// A step costs as much as the subscriptions and partitions of the members that it changes. What grows with the whole group happens once
// for each assignment, and in a job if the group is large.
//
// # Threads
//
// A Group is not safe for concurrent use. Jobs work on snapshots and may run on any goroutine.
package consumer
