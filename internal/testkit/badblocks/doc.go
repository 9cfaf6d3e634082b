// Package badblocks shows a directory through FUSE, and fails the reads of chosen blocks with EIO, as a disk with bad sectors does.
// The error therefore reaches every kind of read in every process: direct reads, the page cache, mappings and sendfile.
// A block becomes readable again when it is overwritten as a whole.
//
// Mounting needs root. The process that mounts must not open files below the mount point, because it would wait for itself.
package badblocks
