// Package history checks whether the answers that the clients of a cluster got are consistent.
//
//	clients --Event--> Recorder --line--> file      can be checked again
//	                      |
//	                      +-----> Checker --> Violations
//
// An event is a fact from the view of one client: it has sent this record, this record was acknowledged with that offset,
// it has read this record there. The checker keeps the expected value of every offset of every partition, and reports a
// violation as soon as two events contradict each other. Finish runs the remaining checks, after all faults have been
// reverted and a new client has read every partition from start to end.
//
// # Rules
//
//	inconsistent     two values at one offset, acknowledged (acks=all) or read by any clients
//	lost-write       acknowledged with acks=all, and not at its offset at the end
//	lost-read        read by a consumer, and not at its offset at the end
//	unseen           an offset below the end offset cannot be read
//	short            the end offset is below an acknowledged or read record
//	duplicate        a value of an idempotent producer at two offsets
//	raised-epoch     an idempotent producer has raised its epoch, which risks duplicates, although no record was lost
//	order            the records of one idempotent producer are not in the order in which they were sent
//	nonmonotonic-send      a later record was acknowledged at a lower offset (another batch of the same client)
//	int-nonmonotonic-send  the same inside one batch
//	nonmonotonic-poll      a consumer reads an offset again without a rebalance
//	int-nonmonotonic-poll  the same inside one poll
//	poll-skip        a consumer skips offsets, or a group skips records that no member has read
//	list-back        the end offset in an answer is below an offset that the client already knows
//	epoch-back       a batch with an older leader epoch after one with a newer one
//	two-epochs       one offset with two leader epochs
//	two-leaders      two leaders in one epoch of one partition
//	commit-back      a committed offset of a group is older than an acknowledged commit, when read back or used by a member
//	unsent           a record or committed offset that no client has sent, or a record whose bytes have changed
//	data-loss        the client library reports that records it had read were truncated
//	unexplained-loss a lost acks=1 record without a fault near it
//	lost-append      a transaction was committed, and some of its elements are not in their lists
//	aborted-read     a consumer with read_committed has read an element of an aborted transaction (Jepsen's G1a)
//	torn             some elements of a transaction are in their lists, and some are not (G1b)
//	append-order     a transaction began after another one was committed, and is before it in a list (G0, as far as Kafka forbids it)
//	lost-topic       a topic is missing although its creation was acknowledged
//	revived-topic    a topic exists although its deletion was acknowledged
//	useless-move     a stall of all disks has moved a leader
//	retry-storm      a burst over a slow link has timed out, was not stored exactly once, or has left replicas out of sync
//	replicas         two replicas differ, or a data directory is damaged
//	harness          the run could not continue: no progress, or a node that does not start again
//
// A topic with write.caching has the same rules, with one exception. A fault that crashes all copies at once may take a tail of the
// records that were acknowledged or read in the second before it. Consumers that have read such a record may then go on anywhere, once.
//
// Lost records with acks=1 are counted; near a fault they are not a violation. Transactions write to topics of their own,
// the lists, in which markers take up offsets. In all other topics an offset without a record is a violation. Some of the
// other rules apply to lists, too: a consumer that reads a later element and not an earlier one violates poll-skip.
// Concurrent transactions may have a different order in each list, as in Kafka. Only Recorder and Check do I/O.
package history
