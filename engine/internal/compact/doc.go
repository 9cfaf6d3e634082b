// Package compact keeps the newest record of each key (cleanup.policy=compact), by Kafka's rules. It works on a segments.List, and
// asks the rest of the log through the interface Log.
//
//	segments   | 0     clean     | 900  clean | 1500   dirty   | 2100  dirty  | 2700 active
//	             cleaned before ----------------^ dirty offset                ^ what may be cleaned ends here
//
//	1. the keys of the dirty part, each with its newest offset, go into a bounded map
//	2. all segments from the first one on are filtered by the map: a record is removed when the
//	   map has a newer one of its key, when it is a tombstone whose delete horizon has passed, when
//	   it has no key, or when its transaction was aborted
//	3. neighbours that have become small are joined; a segment that loses nothing is not touched; see room.go for a disk with little room
//
// Offsets never change: a batch keeps its base and last offset. Some batches keep their header when they lose all records: a
// segment's last one, each leader epoch's first, each producer's newest, and traces (deletions.go). A tombstone, or the marker of an empty transaction,
// stays for delete.retention.ms after the first compaction that met it, which writes the delete horizon into its batch (KIP-534).
//
// Only sealed segments below the high watermark and the last stable offset are cleaned. An active segment is sealed for that after
// segment.ms or max.compaction.lag.ms. A new file under a new generation replaces the cleaned segments: it is written and flushed
// with its folder, then swapped into the stable state. The old files are deleted when the next checkpoint names the new one and
// their last reader is done. After a crash before that checkpoint the old files still count.
//
// Records are read and written as a stream, whatever their uncompressed size is. A batch that cannot be decoded stays as it is,
// and so do the tombstones and markers behind it. One with a wrong CRC stops the compaction of its log. Batches below the log start
// are skipped, damaged or not, and a segment that is written again loses them.
//
// # Lock order
//
// Cleaner.mu is taken before the write lock of a List. The package starts no goroutine.
package compact
