// Package coordinator runs a state machine whose state is the records of one partition, as the groups' is in
// __consumer_offsets.
//
//	request ---> Runner.Run ---> Machine ---> Effects { Records, Replies, Calls }
//	                ^                            |          |        |
//	                |                            v          v        v
//	     leadership: load, replay <---------- Log       sent and made once committed
//
// # Contract
//
//   - Steps take effect one after the other. Their records are appended in that order, each step's in its own order. A
//     crash may keep a prefix of a step.
//   - A reply leaves when all records appended before it are committed, also if its own step wrote nothing: it may show
//     a state that earlier records describe. A reply that waits for longer than ReplyTimeout becomes an error.
//   - A call leaves when all records appended before it are committed, however long that takes. It is lost only with the state
//     that it belongs to, when the leadership ends or the log is read again: Machine.Loaded has to make it once more.
//   - If the log refuses the first record of a step, the machine takes the step back. If it has taken some of them, the
//     state is dropped and read again from the log.
//   - If the log has no room for the moment, steps wait for it in their order.
//   - Every request gets exactly one reply, or an error code from Run.
//
// The package does no I/O. Clock, executor and log are passed in: package recordlog has the log of a real partition, and
// tests run a Runner step by step.
//
// # Threads and locks
//
// A Runner may be used by any goroutine. It calls its Machine, its Log and the callers that get a reply with its lock held,
// so none of them may block or call the Runner; Log.Read, Log.Damaged, Machine.Replay and Machine.Loaded alone are called
// without it. Lock order: Runner.mu, then the partition's.
package coordinator
