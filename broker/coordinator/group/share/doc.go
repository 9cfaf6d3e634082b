// Package share is a share group (KIP-932). Several members can read a partition at the same time, and they acknowledge
// each record.
//
//	members, subscriptions, topics change ---> epoch ---> assignment, computed from all three
//	leader of a partition: LoadState, SaveState ---> state of the group in the partition
//
// Only the partition's leader knows which member has acquired which record; see package broker/coordinator/share.
//
// # State
//
// State that must survive a failover is in records, with one value for each key. Only Group.apply changes it. Assignments
// are not in records: a partition can belong to several members, so no member has to revoke it first. A heartbeat computes only
// the partitions of its own member.
//
// A Group is not safe for concurrent use.
package share
