// Package cache keeps downloaded chunks in files, from which they are sent with sendfile. While the disk is full or
// fails, it keeps fewer of them in memory. Nothing in it survives a restart, and none of its failures reaches a client.
//
// Room is reserved before a download begins. Reservations and pinned chunks count towards the limit. A chunk is in one of
// three states, which keep readers from evicting each other's chunks before they are read:
//
//	awaited   downloaded for a waiting reader, and not read yet. Nothing evicts it
//	active    read ahead, or read in part. Only a download for a waiting reader evicts it
//	idle      read to its end, or not used between two calls of Age. Any download evicts it
//
// Threads: all methods are safe for concurrent use. Those that may wait for the disk say so. Cache.mu is never held during
// I/O. The package has no clock and no goroutine.
package cache
