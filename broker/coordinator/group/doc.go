// Package group is Kafka's group coordinator as a state machine: the members of each group, the partitions that each reads, and the
// offsets that the group has committed. Groups of the classic protocol are in this package, those of KIP-848 in package consumer, share
// groups in package share, streams groups in package streams.
//
//	request --> Machine ----> Effects { Records, Replies }
//	clock tick ->   ^              |          |
//	                |              v          v
//	Replay(record) -+---- __consumer_offsets  sent once the records are committed
//
// A Machine is the state of one partition of __consumer_offsets. It implements coordinator.Machine: a handler changes the state
// at once and returns records and replies, and a coordinator.Runner makes the records durable before it sends the replies.
// The records, replayed in log order into an empty Machine, give the same groups again without their open rebalances, as after
// a coordinator failover in Kafka.
//
// # A classic group
//
//	         first join             all joined, or time is up
//	Empty ---------------> PreparingRebalance ---------------> CompletingRebalance
//	  ^                      ^      |     ^                         |        |
//	  |     last one left    |      |     |   join, leave, timeout  |        | leader's
//	  +----------------------+------+     +-------------------------+        | assignment
//	                         |                                               v
//	                         +------------------------------------------- Stable
//
//	Dead: the group is gone (deleted, expired), or its machine was unloaded.
//
// # Change of the protocol
//
// A group can change its type while it has members. It becomes a KIP-848 group when the first member with that protocol joins, and a
// classic one when the last such member leaves. Members, subscriptions and offsets are kept. The generation continues as the group
// epoch, so the numbers never decrease. In the log, the later of the two records that can create a group determines its type.
//
// # Contract with the broker
//
// Package coordinator defines how effects are carried out. In addition:
//
//   - The records of one call may be split over several batches: every prefix of them is a valid state.
//   - Every token that is passed in comes back with exactly one reply, in the Effects of this call or of a later one, unless
//     the state was dropped.
//   - Calls are Jobs. Their owner runs them anywhere and hands them to Done.
//   - A step holds the Runner's lock, so it must not take longer than its request is large, or than the records that it writes.
//     Assignments of large groups are Jobs, descriptions are completed from snapshots, and passes over all groups take several steps.
//   - Requests must own their strings (kmsg's ReadFrom, not UnsafeReadFrom). Byte slices may alias the request's body: the
//     Machine copies what it keeps of them, so that the body can be freed.
//   - DescribeGroups and DeleteGroups take the groups of the request that belong to this Machine; OffsetFetch takes one group in
//     either form (versions 0-7 and 8 or later). The broker splits requests by PartitionFor, merges the answers, checks
//     authorization and the existence of topics, and maps topic ids to names and back (version 10).
//
// # Mirrors
//
// CopyOffsets stores the offsets that a group has at the source of a mirror. The group has moved, for one topic, with its first commit
// or acknowledgement in that topic here. A record says so, and lasts as long as the group has offsets in the topic. Until then the
// copied offsets do not expire. The step that copies checks for the move, so a late copy never replaces a commit.
//
// # Time
//
// The package has no clock: time is an argument, and must not go back. Tick may be called before or after NextDeadline.
//
// # Threads
//
// A Machine is not safe for concurrent use: its Runner has a lock. Effects belong to the caller; the byte slices in them are
// not changed any more.
//
// # Transactions
//
// Offsets that are committed in a transaction are pending until its marker arrives, which is a step of the Machine, too. The broker
// checks the transaction with its coordinator before it passes on a TxnOffsetCommit.
package group
