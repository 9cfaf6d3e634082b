// Package segments keeps the stable state of logs: their segment files and indexes, as of one record of the WAL. It knows
// nothing of the WAL, the ring or the head of a log.
//
//	Store        one for each data directory: descriptors, indexes, and the loaders that read kept files into a ReadMemory
//	  KeptFiles  one for each WAL: reads the kept files that stubs point into
//	    List     one for each log: its segments, oldest first
//
//	Appender  adds batches to a List, seals and truncates      Reader   reads a snapshot of one segment
//	Builder   writes a segment that replaces others            Flush    makes Lists durable for a checkpoint
//	Pins      the segments that need a run of kept files       Needed   the blocks of those files that they need
//	walk      verifies a segment on the device, around damage  Splice   fills that damage from other copies
//
// # Contract
//
// No written block of a segment is written again, and no file is shortened. A segment that leaves its List keeps its
// file and its pins until a Flush has learned that no durable checkpoint names it.
//
// # Lock order
//
//	List.Lock           the write lock: changes of a List, held during file writes
//	  List.mu           what readers see; never held during I/O
//	Segment.loading     one loader of an index
//	  indexCache.mu     then List.mu
//	watchedPages.mu     then List.mu
//	fileCache.mu, Pins.mu, ReadMemory.mu, loader.mu, pageQueue.mu, recentSegments.mu    inner to all; not held during I/O
//	Store.foldersMu     held during I/O, nothing inside
//
// Only Flush.Sync and the reads of real files (read_ahead.go, loader.go, kept_plan.go) start goroutines.
// Methods that take no write lock are safe for concurrent use.
package segments
