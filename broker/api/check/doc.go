// Package check is the stage of the produce path that reads the bytes of batches: it validates them, and gives them
// their topic's codec.
//
//	read and authorize (loop) -> check (loop or checkers) -> append, in the connection's order (loop) -> commit
//
// A Job has the batches of one Produce request, and a Line has the jobs of one connection. The event loop checks a job
// itself if that is cheap and its Turn has time left, so a small request pays for no hand-over. Otherwise the whole job
// goes to the checkers of the Pool, and the connection's next requests are read and checked meanwhile.
//
// Invariant: a request begins to append, or to refuse, only when all earlier requests of its connection have ended
// theirs. The result of a check depends only on the batch, the request and the topic's settings. Leadership, sequence
// numbers and transactions are judged at the append.
//
// # Memory
//
// Waiting requests keep their frames, which netpoll counts. Three things are bounded here:
//
//   - While the checkers have enough work, a connection with a waiting request is not read.
//   - Large decoder windows share an allowance. One that exceeds it runs alone.
//   - Recompressed copies and lists of bad records share another one. Beyond it, a connection that has such results gets
//     its batches checked one by one, each just before its append.
//
// # Threads
//
// Turns, lines and jobs belong to their event loop. From the hand-over until Request.Checked, the batches of a job belong
// to the checkers. Pool.mu is a leaf lock.
package check
