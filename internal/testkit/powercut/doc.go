// Package powercut simulates a power loss below a real filesystem and a real program, on one machine and without
// special hardware.
//
//	the workload (a broker, or a test)     O_DIRECT, io_uring, fdatasync: all real
//	   |
//	ext4                                   mounted at Disk.Path
//	   |
//	loop device                            announces a write-back cache, turns barriers into FSYNC
//	   |
//	one file on FUSE, served by us         a volatile cache in memory: writes wait there for FSYNC
//	   |
//	disk.img                               survives a power loss
//
// Disk.Cut is the power loss. Each block that was written since the last FSYNC is kept, lost or torn, at random. From
// then on every access fails with EIO. Disk.Stop unmounts, and Disk.Start mounts disk.img again.
//
// Everything that was flushed before the cut is in disk.img, and nothing that was written after it. After the cut the
// workload gets errors, so it must not acknowledge anything. Invariant: everything that it has acknowledged by its
// end must be found after Start.
//
// Device is the lower half alone: the file on FUSE, which can be the disk of a virtual machine.
//
// # Requirements
//
// Root, /dev/fuse, loop devices and mkfs.ext4. Available returns what is missing; tests skip with that text. A
// process that is killed leaves its mounts behind: unmount the folders mnt and fuse by hand.
package powercut
