// Package ring is the memory of a shard's newest records. Commits are built in its slabs, written from there, and read there until the
// slab is evicted.
//
//	Ring  the slabs of a shard, and the cache of those that have left it
//	Slab  one piece of memory, with the holds of the engine and the pins of readers
//	Tail  where the batches of one log lie in slabs
//
// # Contract
//
// A slab is not used again while it is held or pinned. Eviction has three steps, because the locks of logs are outer to Shard.mu:
// Ring.TakeVictims with that lock, Slab.Forget without it, and Ring.AddFree with it.
//
// # Threads
//
// The package has no locks. Callers hold Shard.mu for a Ring, and Log.mu for a Tail. A method of Slab needs no lock unless it says so.
// Recovery needs none, because nothing else runs then.
package ring
