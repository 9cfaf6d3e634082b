// Package assign computes the partitions of each group member. Its functions are deterministic: every broker gets the
// same result for a group, whatever the order of its members.
//
// The racks of members and partitions have no influence, as in the assignors of Kafka 4.3. A consumer reads from a replica in its rack if
// there is one, whichever partition it gets (KIP-392).
package assign
