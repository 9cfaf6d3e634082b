// Package compare decides whether a replica that was elected with a log from the disk may lead. Such a log may lack its last
// acknowledged records without any sign of damage, and the intact replicas would truncate them if it led.
//
//	replica.Set.Uncompared ──> Comparer.Begin ──> Round ── Question ──> other replicas: Responder.Respond
//	                                                │ <─── Log ──────────────┘
//	replica.Set.Compared <──── Comparer.Finish <────┘
//	raft.Propose <─────────────────┘  hands the lead to the replica that has more
//
// The elected replica compares, and not the controller, so the metadata has no new command and nodes of earlier releases take part.
//
// # Contract
//
// A witness is another replica that has every committed record unless its own disk is at fault: a member of the ISR or ELR, or one
// that was a member at some time after the elected broker's process began. The second kind is needed because each registration
// removes a broker from the ISR, so that the first to return from a crash of all nodes is no longer eligible.
//
// After an unclean stop a replica leads when a witness has responded, when all other replicas have, or after
// Options.Patience. It never leads while a replica that responds has more (Log.exceeds). It hands the lead to the greatest such
// replica by a clean election, and first admits it to the ISR if it is not eligible. That is safe because it has all that the
// only member of the ISR has.
//
// # Threads
//
// The package has no clock and no goroutine. A Comparer and its rounds belong to one goroutine. A Responder is safe for concurrent use.
package compare
