// Package partitionapi handles the requests about single partitions, other than those that carry records: ListOffsets,
// OffsetForLeaderEpoch, DeleteRecords and DescribeProducers.
//
// The handlers block, and must run on request.Workers.
package partitionapi
