// Package controller decides for the cluster which brokers are alive, which replicas lead, and which brokers hold
// which replicas.
//
//	broker: Session --Heartbeat--> every voter: Controller --Observe--> Core
//	          ^                                    |                      | Tick(now, Image, epoch)
//	          +--- Answer, after a quorum round ---+                      v
//	        Lease                                        commands with the controller epoch --> raft.Propose
//
// Core is deterministic: it gets images, heartbeats and the time, and returns commands. It has no clock, no goroutine
// and no randomness. Every voter runs one, but only that of the controller returns commands: the node that leads the
// raft group and has claimed that role (Node.ControllerEpoch). Every command carries the controller epoch or the
// partition's epoch, so that apply refuses commands that arrive late.
//
// Contract:
//   - The controller fences a broker if no heartbeat arrived for a session, if the broker asks for that (Heartbeat.Failed), or if a
//     flush is unfinished for a session. It fences a silent broker at once if its machine refuses connections to the
//     cluster port. After a pause of its own process it does not count the pause as silence.
//   - A broker's lease is shorter than its session, and counts from when the broker sent the answered heartbeat.
//   - Leaders come from the ISR, then from the ELR. Other replicas lead only if the topic's settings allow it, after
//     a wait, and with a warning in the log.
//   - Leaderships return to preferred leaders, and leave brokers that are drained or in maintenance, a few at a time. A broker
//     or a disk that drops out repeatedly waits longer each time. Such a move is proposed only when its successor has all
//     acknowledged records (Options.PrepareHandOvers).
//   - A broker without a lease learns from the voters' answers whether the cluster may go on without it (Contact).
//
// Placer is deterministic too. It assigns replicas to new partitions, and respects racks and free space. Package plan
// decides which existing replicas move.
//
// Threads: a Core must be used by one goroutine at a time. Controller and Session are safe for concurrent use.
package controller
