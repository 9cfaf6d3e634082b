// Package wakeup wakes the driver of a shard, with a system call only if it sleeps.
//
// Any thread may call Kick and Signals. Drive, Clear and Wait belong to the driver. A poll begins after each kick, and several kicks
// may share one. The package takes no lock.
package wakeup
