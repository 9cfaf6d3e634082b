// Package compare decides whether a replica that was elected with a log from the disk may lead. Such a log may lack its last
// acknowledged records without any sign of damage, and the intact replicas would truncate them if it led.
//
//	replica.Set.Uncompared ──> Comparer.Begin ──> Round ── Question ──> other replicas: Responder.Respond
//	                                                │ <─── Log ──────────────┘
//	replica.Set.Compared <──── Comparer.Finish <────┘
//	raft.Propose <─────────────────┘  hands the lead to the replica that has more
//
// # Contract
//
// A witness is another replica that has every committed record unless its own disk is at fault: a member of the ISR or ELR. Without
// raft.Image.KeepsEligible, the first broker to be fenced after a crash of all nodes is in neither. So a replica also counts if it
// was a member at some time after the elected broker's process began, which only its own process can tell (Responder.Registering).
//
// After an unclean stop a replica leads when a witness has responded, when all replicas have that may have confirmed more records
// than it has (needed), or after Options.Patience. It first deletes the records that a witness has deleted. It never leads while a
// replica that responds has more (Log.exceeds). It admits the greatest such replica to the ISR, which is safe because that has all
// that the only member of the ISR has, and then hands it the lead by a clean election. The successor compares its log in turn.
//
// A log that may have lost records from its memory (engine.Log.InDoubt) is ranked like that of a witness, but ends no wait. If it is
// elected itself and finds no witness, it needs all replicas. Its patience with a member of the ISR or ELR has no end, unless the topic
// allows unclean elections or an operator asks for one (Round.GiveUp): that replica may not have crashed at all. It then has the greatest
// log elected uncleanly, which may be its own, so that followers, producers and operators learn of the possible loss.
//
// # Threads
//
// The package has no clock and no goroutine. A Comparer and its rounds belong to one goroutine. A Responder is safe for concurrent use.
package compare
