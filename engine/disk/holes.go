package disk

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// Range is the bytes [From, To) of a file.
type Range struct{ From, To int64 }

// ErrInUse means that PunchHoles has left out some ranges, because their pages are in use. A later call may free them.
var ErrInUse = errors.New("disk: pages of the file are in use")

// PunchHoles implements File.
//
// A socket refers to the pages that sendfile has given it until the peer has them. The kernel removes the folios that lie wholly in a
// hole and leaves their bytes alone, but it zeroes a folio at the edge in place (truncate_inode_partial_folio). So the file is first
// dropped from the page cache, which spares the folios in use, and a range whose edge is still cached is left out.
func (f *osFile) PunchHoles(holes []Range, turn func()) error {
	var st unix.Statfs_t
	if err := unix.Fstatfs(f.fd, &st); err != nil {
		return f.fail("statfs", err)
	}
	if st.Type != unix.EXT4_SUPER_MAGIC && st.Type != unix.XFS_SUPER_MAGIC { // btrfs frees an extent only when all of it is gone
		return f.fail("punch", unix.EOPNOTSUPP)
	}
	if err := f.AdviseDontNeed(0, 0); err != nil {
		return err
	}
	cached, err := f.cachedPages()
	if err != nil {
		return err
	}
	page := int64(os.Getpagesize())
	unit := max(page, st.Bsize) // XFS rounds what it drops of the cache outwards to this
	for i, h := range holes {
		from, to := (h.From+unit-1)/unit*unit, min(h.To, int64(len(cached))*page)/unit*unit
		if from >= to {
			continue
		}
		if (cached[from/page]|cached[to/page-1])&1 != 0 {
			err = ErrInUse
			continue
		}
		if i%holesPerTurn == 0 {
			turn()
		}
		if err := f.fallocate(unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, from, to-from); err != nil {
			return err
		}
	}
	return err
}

// holesPerTurn is how many holes take about a millisecond.
const holesPerTurn = 64

// cachedPages returns a byte for each page of the file, whose lowest bit says whether the page is in the cache.
func (f *osFile) cachedPages() ([]byte, error) {
	size, err := f.Size()
	if err != nil || size == 0 {
		return nil, err
	}
	pages, err := CachedPages(f, 0, size)
	switch {
	case err == nil:
		return pages, nil
	case errors.Is(err, fs.ErrPermission): // only a seccomp filter returns this, and it does so for every file
		return nil, f.fail("mincore is denied", unix.EOPNOTSUPP)
	default:
		return nil, f.fail("look at the page cache", err)
	}
}
