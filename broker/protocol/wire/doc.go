// Package wire reads and writes the two requests that have records, Produce and Fetch, directly on the bytes of a frame.
// It also checks other requests before they are decoded (Shape).
//
// kmsg decodes all other messages. Produce and Fetch are by far the most frequent and the largest ones, so they are read
// without allocations: the readers are reused, and names and records are sub-slices of the frame. Tests compare the
// results with kmsg.
//
// # Contract
//
//   - Decoded slices refer to the frame and are valid as long as it is.
//   - Every length and count is checked against the remaining bytes, so that a count cannot make a decoder allocate more memory
//     than the frame has.
//   - No type is safe for concurrent use, and no function blocks.
//
// Message definitions: Apache Kafka 4.3, clients/src/main/resources/common/message (ProduceRequest.json 3-13,
// FetchRequest.json 4-18, RequestHeader.json 1-2).
package wire
