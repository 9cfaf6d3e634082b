package disk

import (
	"golang.org/x/sys/unix"
)

// Range is the bytes [From, To) of a file.
type Range struct{ From, To int64 }

// PunchHoles implements File.
func (f *osFile) PunchHoles(holes []Range, turn func()) error {
	var st unix.Statfs_t
	if err := unix.Fstatfs(f.fd, &st); err != nil {
		return f.fail("statfs", err)
	}
	if st.Type != unix.EXT4_SUPER_MAGIC && st.Type != unix.XFS_SUPER_MAGIC && st.Type != unix.TMPFS_MAGIC { // btrfs frees an extent only when all of it is gone
		return f.fail("punch", unix.EOPNOTSUPP)
	}
	unit := max(int64(pageBytes), st.Bsize) // the kernel writes zeros into smaller parts, and frees nothing
	for i, h := range holes {
		from, to := (h.From+unit-1)/unit*unit, h.To/unit*unit
		if from >= to {
			continue
		}
		if i%holesPerTurn == 0 {
			turn()
		}
		if err := f.fallocate(unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, from, to-from); err != nil {
			return err
		}
	}
	return nil
}

// holesPerTurn is how many holes take about a millisecond.
const holesPerTurn = 64
