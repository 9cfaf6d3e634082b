// Package sample prepares the record batches that a raw load sends again and again.
//
// Generate builds batches as Kafka's Java client does, and a Collector takes them from the Fetch responses for an
// existing topic. All encoding and compression happens here, before the load begins. A sender changes only header
// fields: the timestamps, the producer and the checksum.
//
// The package does no I/O and starts no goroutines.
package sample

// Batch is a record batch that a producer may send once it has set the timestamps, the producer and the checksum.
type Batch struct {
	Data    []byte
	Payload int   // bytes of the uncompressed keys and values
	Span    int64 // largest timestamp delta of a record, in milliseconds
}
