// Package copier copies the partitions of one mirror that this broker leads, and forwards the batches that producers send to them.
//
//	control   follows the metadata: which partitions are led here, their switch, their log start
//	locate    asks the source for its leaders
//	lanes     for each broker of the source:
//	            ask    compares the logs by epoch, and finds the source's log start and end
//	            tail   fetches the partitions that have caught up, and waits there for records
//	            bulk   fetches those that are far behind; two of them, so that one appends while the other receives
//	            send   forwards batches
//	scan      looks for holes in what earlier leaders have appended, and stores how far each log is verified
//	verify    compares the keys of a partition that has a hole with the source's
//	watch     looks for records that the source gets after the switch
//
// # Rules
//
//   - The end of the log is the position. Batches keep their bytes, except for the leader epoch, which is this leader's. The
//     source's epochs are noted in the metadata before their batches are appended.
//   - After an election on either side, nothing is fetched before the source has confirmed the epoch of the last batch. Only that
//     check proves a loss, and a loss stops the partition until the operator accepts it.
//   - If the source has no topic ids or no epochs, new records count only after it has returned the last old one again.
//   - An empty response proves no hole. Only a later batch or the source's log start does. It makes the next fetch smaller.
//   - One response proves no deletion. The source must lack the topic for Options.GoneAfter.
//   - A partition that has skipped a hole is unverified until its keys are compared with the source's. It stops if it has missed a
//     deletion. No clock and no setting excuses a hole.
//   - A forwarded batch is acknowledged when its own copy is below the high watermark here. It is sent once. After
//     that it does not fail because the copy is slow, or the source has changed its bytes or its leader.
//   - A leader notes its switch offset when the log has the source's start and end and no open transaction, and is verified and committed.
//
// # Threads
//
// All goroutines come from link.Runtime. Copier.mu guards the state of the partitions. It is taken before the locks of package
// replica, and is never held while a goroutine blocks or appends.
package copier
