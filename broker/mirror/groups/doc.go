// Package groups copies what the coordinators of a mirror's source keep: the offsets and settings of groups, and the
// transactional ids whose last transaction was committed.
//
//	every 5 s, or before a switch ---> ListGroups, OffsetFetch, Metadata ---> group.Machine.CopyOffsets
//	first member, OffsetFetch -------> the same for one group, at once
//	every 30 s ----------------------> group settings; ListTransactions ----> txn.Machine.CopyIDs
//
// Every node has a Copier, which handles the groups and ids that the node coordinates. It asks for many groups in one request.
//
// # Contract
//
//   - The first member of a group that has not moved joins when the group is empty at the source, its stable offsets have been
//     read after that, and the copy of its partitions has reached them.
//   - A copied offset never exceeds the switch offset of its partition, or the first offset of a proven loss.
//   - An offset beyond the end of the source's log is not copied, so its consumer resets as it would there. The ledger names it.
//   - Until the switch of a topic, offsets that the source has deleted or let expire are removed, unless members read it here.
//   - A group that has moved, and has committed at the source since, prevents a planned switch of that topic.
//   - A backup of this cluster gives only offsets. Its settings and transactional ids are outdated, and no group waits for its members.
//   - A failure concerns one group. While the source does not respond, only groups that are known to be there wait, and only
//     for topics that are not switched.
//
// # Threads
//
// Any goroutine may call a Copier. It starts no goroutine, and blocks only in the interfaces that it is given, without a lock,
// so that a simulation can run it step by step.
package groups
