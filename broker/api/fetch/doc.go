// Package fetch handles Fetch, versions 4 to 18 (7: sessions, KIP-227; 12: last fetched epoch; 13: topic ids).
//
// A response has whole batches, and its first batch may exceed the limits (KIP-74). A request runs on the event loop and never
// blocks. It takes the records in memory itself, and leaves the cold partitions of each data directory to a diskRead, for which it waits as
// for new records (disk_wait.go). A diskRead first loads the batches in kept WAL files for all its partitions together, and brings file ranges
// into the page cache, so that sendfile does not wait for the disk. If that is slow, further readers load the next partitions meanwhile
// (look_ahead.go).
//
// The package knows its connection as a Conn and its broker as an Env, so a test can drive it without sockets.
//
// # Marks
//
//	partition changes ──> marks its entry in each session that is registered ──> the request reads the marked entries
//
// An entry that was read and has nothing more to report is settled: it registers with its partition, and stays so between
// requests. The partition's next change marks it and ends the registration. So a request costs nothing for quiet partitions, and a
// producer nothing for a session that has not come back since its last record. The client marks the entries that it lists, and
// a change of the terms, such as new ACLs, marks all. An entry with records left, an error, or a result that can change without
// a mark stays marked (fetchRequest.settles). A request without a session has entries and marks of its own while it waits.
//
// # Threads
//
// A request belongs to the event loop of its connection, and so does a diskRead, except for what its reader fills in. A session is
// used by one request at a time. Lock order: session.mu, sessionCache.mu, the lock of a replica.Partition, marks.mu.
package fetch
