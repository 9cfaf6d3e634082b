// Package deadletter writes the dead letters of share groups (KIP-1191): a record in another topic for each record that a member has
// rejected, or that has reached the delivery limit.
//
//	delivery.Queue --> Writer.Write --> letters from the partition's log --> leader of the topic's partition, here or on a peer
//
// # Contract
//
//   - A letter is written with acks=all, at least once, and compressed as its topic's compression.type says.
//   - While the dead-letter topic cannot be written, the letters wait, and so does the start offset of their group.
//   - If the topic is not one that takes dead letters, they are dropped, counted and logged, as in Kafka.
//
// Any goroutine may use a Writer. It has no lock.
package deadletter
