// Package reader serves reads and searches from the objects of tiered partitions.
//
//	View.Newest -> manifest (-> the manifest of a page) -> the object's chunk table -> chunk -> batches
//	               `------------- indexes, in memory ------------------------------'   `- package cache
//
// No call waits for the store. A call that lacks an index or a chunk starts its download and returns ErrPending. The
// download outlives the call, and is shared by all reads that need it. When it ends, or when the back-off after its failure has
// passed, the callers are woken and call again. So an outage looks like a slow download, and retries stop when no read waits.
//
// A missing or damaged object is an error, never a gap. The error is remembered for some seconds, because clients retry.
// The objects that a damaged manifest lists are found through an object.StandIn.
//
// Memory is bounded: one buffer for each running download, and indexBytes of indexes.
//
// Threads: all methods are safe for concurrent use. The package has no clock and no goroutine: downloads and timers are jobs
// for Options.Schedule. Reader.mu is outer to the cache's lock, and is not held during I/O or callbacks other than Schedule
// and Throttle.
package reader
