// Package streams is a streams group of KIP-1071: the members of a Kafka Streams application, and the tasks that each of them runs.
// The coordinator computes the target assignment. Each member moves to its target separately, in the answers to its heartbeats.
//
//	members, topology, its topics, settings change ---> group epoch
//	                                                        |  package topology: the tasks that exist
//	                                                        |  package tasks: their assignment to members, at once or as a job
//	                                                        v
//	                                                   target epoch, a target for each member
//	                                                        |  heartbeats of each member
//	                                                        v
//	                     Stable --------> Revoking --------> Waiting --------> Stable, in the target epoch
//	                             must revoke       other members      has all
//	                             tasks first       have some tasks    tasks
//
// The first member of a group sends the topology of the application. Members get tasks only when all topics of the topology exist
// and have suitable partition counts. Until then the answers contain the reason, and the broker creates missing internal topics.
//
// A static member has an instance id. It may leave temporarily, and keeps its tasks until its session ends or a member with the same
// instance id takes its place.
//
// # State
//
// State that must survive a failover is in records, with one value for each key. Only Group.apply changes it: Replay applies the
// records of the log, and a Step its own new ones. Deadlines, a requested shutdown of the application and the epoch of the endpoints
// are not in the log.
//
// # Invariants
//
//   - An active task has at most one owner. It gets a new one only when the old one has confirmed the revocation, has left or was
//     removed.
//   - A process has each task at most once, be it active, standby or warm-up.
//   - A member's epoch is the target epoch that it has reached, and never decreases until the member leaves.
//   - If only a prefix of a Step's records survives, the group that is loaded from it becomes stable again.
//
// A Group is not safe for concurrent use. An Assignment and a Snapshot work on copies and may be used on any goroutine.
package streams
