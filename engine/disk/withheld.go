package disk

import "golang.org/x/sys/unix"

// Withheld returns the free bytes of a file system that ordinary users cannot have, such as the blocks that ext4 reserves
// for root. Statfs counts them in the total, but df counts them neither as used nor as available. It is 0 unless fsys is OS.
func Withheld(fsys FS, path string) int64 {
	var st unix.Statfs_t
	if _, real := fsys.(osFS); !real || statfs(path, &st) != nil || st.Bfree < st.Bavail {
		return 0
	}
	return int64(st.Bfree-st.Bavail) * BlockBytes(&st)
}
