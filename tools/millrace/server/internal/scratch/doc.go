// Package scratch makes the data directories of temporary brokers, and removes those that killed brokers have left.
//
// A process holds a lock on its directory for as long as it lives. A directory without a lock is therefore abandoned.
package scratch
