// Package heal finds damage in stored records, reports it, and repairs it from the other copies.
//
//	engine reports ───> suspicions ──> Verify ─┐                ┌─> splice: Log.Heal from replicas and the store
//	background check, command ───────> Verify ─┴─> findings ────┼─> rebuild: an empty log, filled by the leader
//	                                                  │         └─> hand the lead to an intact replica
//	                                                  └─> metrics, status, the file "damage"
//
// # Contract
//
// Only what engine.Log.Verify has confirmed is a finding, or a log that is unusable as a whole. A finding ends when its range is
// intact or gone. Nothing is removed without an intact copy. docs/internals/healing.md has the rules and their tests.
//
// # Threads
//
// Run has one goroutine that confirms suspicions, one for leaderships and the file, and two for each data directory: one heals,
// and one makes the background check. A simulation calls Step instead. Suspect, Shuns and all reports do not block.
//
// Healer.mu and suspicions.mu are never held together, and never during a call that blocks or takes a lock of the engine.
package heal
