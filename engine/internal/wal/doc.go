// Package wal keeps the files of a shard's write-ahead log: which one takes commits, which ones a checkpoint must still cover, and which
// ones may be used again. Package format has the bytes. The engine writes the commits, and replays them.
//
//	Folder.Create --> free --Begin--> current --Begin--> full --Recycle--> free, damaged, retired or deleted
//	                  |  ^
//	      PlanErasure v  | AddFree
//	              Folder.Erase
//
// # Contract
//
// Commits that List.Admits has admitted find room. A method that gives room away therefore takes pledged, the bytes that are admitted
// and have no place yet. Each use of a file has a new generation and a new salt, so that nothing of an earlier use passes for a commit.
//
// # Threads
//
// The package has no locks. Callers hold Shard.mu for a List and its files, and none of these calls waits for the device. Only the
// driver changes the current file, so it may read that and seal commits without the lock. A Folder blocks on the device: the
// checkpointer uses it without Shard.mu, for files that are in no List. Recovery needs no lock, because nothing else runs then.
package wal
