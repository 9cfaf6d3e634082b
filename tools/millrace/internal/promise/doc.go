// Package promise names what the acknowledgement of a topic's records promises: that they are flushed, or only cached in memory.
//
// It reads that from the topic's settings, so it also works with Apache Kafka, which has no write.caching and flushes first only with
// flush.messages=1.
package promise
