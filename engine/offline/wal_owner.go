package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// cp -a, rsync -a, tar and snapshots copy the link to a WAL folder as a link, so several data directories may lead to
// one folder. Only its owner (format.WALOwner) may write or delete it. A directory becomes the owner if the folder's
// owner no longer links to it, which is the case after a move, and has not been opened more often than this one.

// unknownIncarnation stands for the incarnation of a directory whose meta file cannot be read.
const unknownIncarnation = math.MaxUint64

// walClaim says what a data directory may do with the folder behind one of its links.
type walClaim struct {
	owner format.WALOwner
	// foreign says why the directory must not use the folder, and what the operator can do; nil if it may.
	foreign error
	// doubtful is set if the mark names no owner and the link is a copy. The directory may then have been moved or
	// copied, so it reads the folder but does not change it.
	doubtful bool
}

// claimWAL returns the claim of a data directory to the folder behind a link in one of its shard folders. A real
// folder, as cp -rL makes it, and a folder without a mark count as the directory's own.
func claimWAL(link string, incarnation uint64) (walClaim, error) {
	target, err := os.Readlink(link)
	if err != nil {
		return walClaim{}, nil // there is no link
	}
	owner, err := format.ReadWALOwner(disk.OS(), link)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return walClaim{}, nil
	case err != nil:
		return walClaim{}, err
	case owner.Dir == "":
		// A move makes the link before the mark.
		marked := birthTime(filepath.Join(link, format.WALMark))
		return walClaim{doubtful: !marked.IsZero() && birthTime(link).After(marked)}, nil
	}
	const without = "To use this directory without the WAL, which loses nothing if it was copied from a stopped broker, see: millrace log repair"
	c, shard := walClaim{owner: owner}, filepath.Dir(link)
	ownerShard := filepath.Join(owner.Dir, filepath.Base(shard))
	switch {
	case !sameFile(ownerShard, shard) && mayLinkTo(ownerShard, link):
		c.foreign = fmt.Errorf("%s belongs to the data directory %s, and this directory is a copy that has only a link to it. "+
			"Make the copy with cp -rL, which includes the WAL. If the copy replaces %[2]s, rename or remove that first. %s", target, owner.Dir, without)
	case incarnation < owner.Incarnation:
		c.foreign = fmt.Errorf("%s was used by a broker in %s after this copy of the data directory was made. "+
			"Restore the WAL from the same backup. %s", target, owner.Dir, without)
	}
	return c, nil
}

// mayLinkTo reports whether a shard folder has a link to folder, or cannot be examined.
func mayLinkTo(shard, folder string) bool {
	for _, suffix := range []string{"", nextSuffix, oldSuffix} {
		link := filepath.Join(shard, format.WALFolder+suffix)
		_, err := os.Stat(link)
		if sameFile(link, folder) || err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR) {
			return true
		}
	}
	return false
}

// sameFile reports whether two paths lead to the same file or folder.
func sameFile(a, b string) bool {
	x, errA := os.Stat(a)
	y, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(x, y)
}

// birthTime returns when a file or link was created. Unlike its other times, a copy does not keep it, and chown does not
// change it. The result is zero if the filesystem does not record it.
func birthTime(path string) time.Time {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, unix.STATX_BTIME, &st) != nil || st.Mask&unix.STATX_BTIME == 0 {
		return time.Time{}
	}
	return time.Unix(st.Btime.Sec, int64(st.Btime.Nsec))
}

// claimWAL returns the directory's claim to the WAL folder of a shard.
func (x *inspector) claimWAL(shard int) (walClaim, error) {
	incarnation := x.meta.Incarnation
	if x.metaErr != nil {
		incarnation = unknownIncarnation
	}
	c, err := claimWAL(x.path(format.ShardDir(shard), format.WALFolder), incarnation)
	if err != nil {
		return c, fmt.Errorf("engine: %w", err)
	}
	return c, nil
}
