// Package produce handles Produce, versions 3 to 13 (13: topic ids instead of names).
//
// Records are checked in the frame, and the engine copies them once, as the client sent them, unless the topic's
// compression.type asks for another codec. With acks=1 the response waits for this broker's flush, with acks=all for the high
// watermark. A request with acks=0 gets no response, and an error closes the connection, as in Kafka.
//
// The package knows its connection as a Conn and its broker as an Env. It starts no goroutine, so a simulation can drive it.
//
// # Order
//
// Invariant: the batches of a connection are appended or refused in the order of their arrival. A request that waits for
// metadata, its turn (package admission), room in the log, a coordinator or the copy of a large batch is parked. It stays the first of its check.Line, so
// later requests wait behind it. After a refusal, the connection's inflight.Memory decides about the producer's next batches.
// A request with acks=all waits for credit before it is read (credit.go).
//
// # Threads
//
// A request and its Client belong to the event loop of their connection. Acknowledgements arrive on any thread, and the last one
// returns the request to its loop. produceRequest.mu is a leaf lock.
package produce
