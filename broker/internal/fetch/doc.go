// Package fetch handles Fetch, versions 4 to 18 (7: sessions, KIP-227; 12: last fetched epoch; 13: topic ids).
//
// A response has whole batches, and its first batch may exceed the limits (KIP-74). Records in memory are read on the event
// loop. For others a worker first brings the file ranges into the page cache, so that sendfile does not wait for the disk.
//
// The package knows its connection as a Conn and its broker as an Env, so a test can drive it without sockets.
//
// # Threads
//
// A request belongs to the event loop of its connection, or to a worker while that reads for it. A session is used by one
// request at a time. Lock order: session.mu, then sessionCache.mu.
package fetch
