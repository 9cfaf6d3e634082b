// Package partitioner has the hash functions with which Kafka's client libraries map a key to a partition, and tells whether one of
// them explains the partitions of some records.
package partitioner
