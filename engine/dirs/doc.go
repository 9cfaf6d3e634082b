// Package dirs holds the data directories of a node. An engine.Engine is one directory, with its own WAL, shards and
// reserve, and a partition keeps its *engine.Log. Code that creates, finds or drops logs does so through Dirs.
//
// One directory is the home: on a new node the first. Its id is the node's identity, and it has the metadata. With
// several directories it also has the table (format.Table): the directories by id, and the directory of each replica.
//
//	Open        the home and the directories of the table are recovered, in parallel
//	Grow        empty paths become directories, once no older version can come back
//	Start       their threads run
//	Losses      what the registration must report
//	Registered  the cluster knows; lost replicas may begin anew
//	Close
//
// # Contract
//
//   - A directory is known by its id, not by its path. While a known one is missing, no empty path is formatted: it may be
//     the mount point.
//   - A log is served only while a durable entry of the table names its directory. So a replica whose directory is missing
//     is known to be offline, and is never created again elsewhere.
//   - An entry is deleted before its log, and a log without an entry is adopted. A second copy is dropped only while the
//     named one is there.
//   - A replica whose log is gone, or whose directory an operator has given up (Remove), is lost. It begins anew only after
//     Registered.
//   - A directory whose stamp is below the one in the home is an old copy. Its replicas keep their logs, and count as Losses.
//   - A directory whose write or flush fails is offline until a restart, and then counts as after a power cut. One that
//     hangs is offline until it answers. A failure of the home is the caller's to handle: engine.Options.OnFailed.
//   - No call waits for a directory other than the home for longer than it takes to notice that it hangs (Dir.Do). That includes
//     engine.Log.Read. A directory hangs only if its disk completes nothing (hang.go).
//   - The requests of clients block on no disk. Each directory has readers that do so for them (readers.go).
//   - A move copies a log to a future log in another directory. Switch flushes the copy before the entry names it.
//
// # Threads and locks
//
// All methods are safe for concurrent use once Start has been called. Those that block say so, and must not be called on an
// event loop. One goroutine watches for directories that hang. A simulation has none, and calls Check itself.
//
// Lock order: Dirs.changing and stamps.mu, which are held during I/O, then Dirs.mu and readers.mu, which are not.
package dirs
