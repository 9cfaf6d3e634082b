// Package admission lets bulk producers wait outside of the WAL, so that the records of small producers do not queue behind them.
// Its model is FQ-CoDel (RFC 8290).
//
//	request ──> Flow.Arrive ── light ─────────────────────────────────────────────> append
//	                 └──────── heavy ──> Flow.Admit ── the device has room ───────> append ──> Flow.Settle
//	                                          └── queue of the device, by bytes ──┘
//	driver of a shard ──> Admission.Pump ──> grants turns while the unflushed bytes are below the budget
//
// A Flow is a producer's connection, or the stream of one partition on a follower. It is light while it has sent little lately.
//
// # Contract
//
// Heavy flows wait only while some flow is there to gain from it: one that sends often, and is light or has few bytes in flight.
// The budget is a time. Its bytes come from the device's capacity.Model, and heavy flows pause for the model's probes.
//
// Replicas that catch up have a shorter budget, and get the room that other flows leave.
//
// Heavy connections get equal bytes, and together a seventh beside any number of streams. Heavy flows have a floor whatever else fills
// the WAL, and so have the replicas that catch up. They wait while ring or WAL are nearly full, so that the rest is left to the light ones.
// If a device flushes nothing for stuckAfter, they go on and meet its errors.
//
// # Threads
//
// The package has no clock and no goroutine. A Flow belongs to one goroutine at a time, except for Drop. The queue of a device has
// a lock, which a flow takes only if it has to wait. Only the model's lock is taken inside of it, and callbacks run without it.
package admission
