package disk

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestOnlyXFSBefore618BlocksWritesDuringAFlush(t *testing.T) {
	for release, want := range map[string]bool{
		"5.14.0-570.el9.x86_64": true, "5.19.0": true, "6.2.0-39-generic": true, "6.12.57+deb13-cloud-amd64": true, "6.17.13": true,
		"6.18.0-rc1": false, "7.3.0": false, "unknown": false,
	} {
		if xfs, ext4 := flushBlocksWrites(unix.XFS_SUPER_MAGIC, release), flushBlocksWrites(unix.EXT4_SUPER_MAGIC, release); xfs != want || ext4 {
			t.Errorf("Linux %s: XFS %v, ext4 %v", release, xfs, ext4)
		}
	}
}
