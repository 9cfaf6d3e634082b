// Package legacy rebuilds messages of Kafka's formats 0 and 1 as record batches. Kafka serves such messages as they are
// stored, and the engine accepts only format 2.
//
//	size
//	8   offset       of the last inner message, if the message is compressed
//	4   length of what follows
//	4   CRC-32 (IEEE) of what follows
//	1   magic        0 or 1
//	1   attributes   bits 0-2 codec, 3 log append time (format 1)
//	8   timestamp    format 1 only
//	4+  key          length -1: null
//	4+  value        with a codec: uncompressed messages, compressed together
//
// Inner messages of format 0 have their own offsets. Those of format 1 count back from the outer message.
//
// Offsets, timestamps, keys, values and the codec are kept. Input is not trusted: errors wrap those of package batch,
// and memory is bounded by the caller's limit. All functions may be called from any goroutine.
package legacy
