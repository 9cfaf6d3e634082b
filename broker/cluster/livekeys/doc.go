// Package livekeys compares what two replicas of a compacted partition mean: the newest committed record of each key that is not
// deleted. Their batches differ in any case, because each replica compacts at its own times. Table compares two replicas of
// this cluster. Copy checks a mirror's log against its source, leaves out no key, and has its own contract.
//
// # Contract of Table
//
// The caller chooses an offset that both logs have committed, and reads both up to there. Compaction may have removed a record below
// that offset because of one above it, so the caller then passes the later records to Table.Exclude. The package starts no goroutine,
// and its memory is bounded: beyond a number of keys it compares a random part of them.
package livekeys
