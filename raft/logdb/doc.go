// Package logdb is dragonboat's log store (raftio.ILogDB): the state in memory, and one append-only journal on disk.
// It exists because both simpler behaviours are wrong: a store that opens with fewer entries than it acknowledged
// breaks quorums, and one that refuses a torn last record does not start after an ordinary crash.
//
//	journal:  | header, salt | ... | mark | mark | frame 1 | frame 2 | ... | frame n | zeros |
//
// Each of these parts has its own blocks of 4,096 bytes (blocks.go), so a power cut can garble only the last frame and the newer mark.
//
// Every frame carries its sequence, its length, the sequence of the last durable frame, and a CRC-32C over header and
// payload, salted for each file. A frame is written and flushed before the next one begins. After the flush a mark
// records it. So Open can tell two cases apart:
//
//   - A bad last frame after the marks was being written when the machine stopped. It is truncated.
//   - A bad frame at or before a mark, or before a valid frame, is damage. Open takes the journal's copy (copy.go), or fails.
//
// Open and compaction write a new file with a new salt and rename it into place. A change of the commit index alone
// is not flushed; the next frame includes it.
//
// Invariant: a failed write or flush is never retried. The store calls Options.OnFailed and blocks its callers until
// Abort. A full disk is no failure: space is reserved before a frame is written, and the store waits for it.
package logdb
