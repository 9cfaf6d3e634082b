// Package object encodes, reads and verifies the objects of tiered storage. An object holds a range of offsets of one
// partition. It is written with one Put, and its batches never change.
//
//	batches      unchanged, in chunks of about 4 MiB
//	seed         epochs and producers as of the object's end; opaque here
//	aborted      the aborted transactions that overlap the range
//	chunks       the last leader epoch, and each chunk's size, end offset, greatest timestamp and CRC-32C
//	manifest     the partition, the pages and the newest objects, of which this one is the last
//	footer       size and CRC-32C of the four sections (4 bytes each), the version (4), the footer's CRC-32C (4), "MRTIER\r\n"
//
// The footer is little endian, and the sections consist of varints. They come last because an upload knows them only after
// it has read all batches. One read of the object's end usually returns all but the seed.
//
// The manifest of a partition's newest object is the partition's catalogue. It lists up to 256 objects. The manifest with
// 256 closes a page, and later manifests have one line for it. So finding an offset takes at most two manifests.
//
// Threads: values are read-only once they are built. Functions with a context block, and start no goroutine.
package object
