// Package loopfs gives a test a real XFS on a loop device, for what a simulated disk cannot show: how the file system hands out blocks
// and inodes when it is full.
//
// It needs root and mkfs.xfs. A test is skipped with the reason if something is missing, and under -short, because it mounts.
package loopfs
