// Package checkpoint keeps the checkpoint of a shard and its copy: the stable state of each log, and the LSN at which replay begins.
// Package format has the bytes, and the engine decides which logs a frame covers.
//
//	New --> Load --> Prepare --> Append, Advance --> Close
//	                    ^---------------'
//
// # Contract
//
// A frame is durable when its call returns. After a full disk a call may be repeated, once Prepare has succeeded. Any other error is final.
//
// # Threads
//
// A File has no lock, and its caller makes one call at a time. Calls block on the device and call the functions of Options, so
// Shard.mu must not be held, except for the methods that only return a value.
package checkpoint
