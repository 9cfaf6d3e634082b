package offline

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// The WAL files may be on a disk of their own. The checkpoints stay in the data directory, because logs cannot be found in their
// segments without them. A single name decides where the WAL files are, so a move happens wholly or not at all:
//
//	shard-000/wal         a link to their folder; without it they are in shard-000. In a copy it may be a real folder
//	shard-000/wal.next    a link to a folder that is not complete yet
//	shard-000/wal.old     a link to a folder whose files were brought back
//
// wal_owner.go decides whether the folder behind a link is this directory's.
const (
	nextSuffix = ".next"
	oldSuffix  = ".old"
)

// WALDir is the directory to which the write-ahead log was moved; "" if it is in the data directory.
func WALDir(dir string) string {
	if target, err := os.Readlink(filepath.Join(dir, format.ShardDir(0), format.WALFolder)); err == nil {
		return filepath.Dir(target)
	}
	return ""
}

// PlaceWAL moves the write-ahead log of a data directory that no process uses to walDir, where new shards begin too. If
// walDir is the data directory, it moves the log back. With an empty walDir the log stays where it is. It returns the
// folders to which files were moved. It refuses a directory that links to the log of another one.
func PlaceWAL(dir, walDir string, shards int) (moved []string, err error) {
	if walDir == "" {
		if walDir = WALDir(dir); walDir == "" {
			walDir = dir
		}
	}
	if walDir, err = filepath.Abs(walDir); err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	names, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) && walDir == dir {
		return nil, nil // the engine creates it
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("engine: %w", err)
	}
	if err := disk.MkdirAllDurable(disk.OS(), dir, disk.DirPerm); err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	lock, err := disk.OS().Lock(filepath.Join(dir, format.LockName))
	if errors.Is(err, disk.ErrLocked) {
		return nil, fmt.Errorf("engine: %s is used by another process", dir)
	} else if err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	defer func() { _ = lock.Close() }() // nothing was written to it
	for _, n := range names {
		if id, ok := format.ParseShardDir(n.Name()); ok {
			shards = max(shards, id+1)
		}
	}
	incarnation := uint64(unknownIncarnation)
	if m, err := format.ReadMeta(disk.OS(), filepath.Join(dir, format.MetaName)); err == nil { // otherwise the engine reports it
		incarnation = m.Incarnation
	}
	for id := range shards {
		p := newPlacement(dir, walDir, id, incarnation)
		to, err := p.place()
		if err != nil {
			return moved, fmt.Errorf("engine: write-ahead log of %s: %w", dir, err)
		}
		if to != "" {
			moved = append(moved, to)
		}
	}
	return moved, nil
}

// placement is the current and the wanted place of one shard's WAL files.
type placement struct {
	shard, link, next, old string // names in the data directory
	away                   string // the folder elsewhere; "": the files belong in shard
	incarnation            uint64 // of the data directory
}

func newPlacement(dir, walDir string, id int, incarnation uint64) *placement {
	shard := filepath.Join(dir, format.ShardDir(id))
	link := filepath.Join(shard, format.WALFolder)
	p := &placement{shard: shard, link: link, next: link + nextSuffix, old: link + oldSuffix, incarnation: incarnation}
	if walDir != dir {
		p.away = filepath.Join(walDir, format.ShardDir(id))
	}
	return p
}

// place moves the files to their place. It returns that place if there were any files to move.
func (p *placement) place() (to string, err error) {
	if _, err := os.Lstat(p.link); err != nil {
		if err := p.settle(false); err != nil || p.away == "" {
			return "", err
		}
		return p.moveAway()
	}
	target, err := os.Readlink(p.link)
	isLink := err == nil
	if _, err := os.Stat(filepath.Join(p.link, format.WALMark)); errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("it is missing in %s: is its disk mounted? If that disk is lost, see: millrace log repair", cmp.Or(target, p.link))
	}
	claim, err := claimWAL(p.link, p.incarnation)
	if err = cmp.Or(err, claim.foreign); err != nil {
		return "", err
	}
	if err := p.settle(true); err != nil {
		return "", err
	}
	placed := p.away == "" && !isLink ||
		p.away != "" && (sameFile(p.link, p.away) || isLink && sameFile(filepath.Dir(target), filepath.Dir(p.away)))
	if placed && !claim.doubtful {
		return "", nil
	}
	if err := p.bringBack(); err != nil || p.away == "" {
		return p.shard, err
	}
	return p.moveAway()
}

// settle deletes what interrupted moves have left.
func (p *placement) settle(linked bool) error {
	for _, rest := range []string{p.next, p.old} {
		if _, err := os.Lstat(rest); err == nil {
			if err := p.discard(rest); err != nil {
				return err
			}
		}
	}
	if linked {
		return p.deleteFiles()
	}
	return nil
}

// bringBack copies the files into the data directory. They count from the moment when the link is renamed.
func (p *placement) bringBack() error {
	if _, err := copyWAL(p.link, p.shard); err != nil {
		return errors.Join(err, p.deleteFiles())
	}
	if err := os.Rename(p.link, p.old); err != nil {
		return err
	}
	if err := disk.OS().SyncDir(p.shard); err != nil {
		return err
	}
	return p.discard(p.old)
}

// moveAway copies the files to their folder elsewhere. They count there from the moment when the link has its name.
func (p *placement) moveAway() (to string, err error) {
	if p.away, err = freeFolder(p.away); err != nil {
		return "", err
	}
	for _, dir := range []string{p.shard, p.away} {
		if err := disk.MkdirAllDurable(disk.OS(), dir, disk.DirPerm); err != nil {
			return "", err
		}
	}
	if err := os.Symlink(p.away, p.next); err != nil {
		return "", err
	}
	if err := disk.OS().SyncDir(p.shard); err != nil { // so that settle finds the folder after a crash
		return "", err
	}
	n := 0
	if err = format.WriteWALOwner(disk.OS(), p.away, filepath.Dir(p.shard), 0); err == nil { // the engine adds the incarnation
		n, err = copyWAL(p.shard, p.away)
	}
	if err != nil {
		return "", errors.Join(err, p.discard(p.next))
	}
	if err := os.Rename(p.next, p.link); err != nil {
		return "", err
	}
	if err := disk.OS().SyncDir(p.shard); err != nil || n == 0 {
		return "", err
	}
	return p.away, p.deleteFiles()
}

// freeFolder returns folder, or the first of folder.1, folder.2, ... that does not hold the WAL of a data directory.
// Such a WAL is never replaced, because its directory may still exist under another name.
func freeFolder(folder string) (string, error) {
	for n, name := 1, folder; ; n, name = n+1, fmt.Sprintf("%s.%d", folder, n) {
		names, _ := disk.OS().ReadDir(name) // creating the folder reports an error
		if len(names) == 0 {
			return name, nil
		}
		if !slices.Contains(names, format.WALMark) {
			return "", fmt.Errorf("%s has files already, of another broker or of an earlier move: choose another directory", name)
		}
	}
}

// deleteFiles deletes the WAL files in the shard's own folder.
func (p *placement) deleteFiles() error {
	names, err := disk.OS().ReadDir(p.shard)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasPrefix(name, "wal-") {
			if err := os.Remove(filepath.Join(p.shard, name)); err != nil {
				return err
			}
		}
	}
	return disk.OS().SyncDir(p.shard)
}

// discard deletes a link, and the folder that it names unless another data directory may need that. It deletes a real
// folder too.
func (p *placement) discard(link string) error {
	claim, err := claimWAL(link, p.incarnation)
	if err != nil {
		return err
	}
	if target, err := os.Readlink(link); err == nil && claim.foreign == nil && !claim.doubtful {
		if err := os.RemoveAll(target); err != nil {
			return err
		}
	}
	if err := os.RemoveAll(link); err != nil { // it does not follow a link
		return err
	}
	return disk.OS().SyncDir(p.shard)
}

// copyWAL copies the WAL files of a folder, durably, and returns how many there are.
func copyWAL(from, to string) (n int, err error) {
	names, err := disk.OS().ReadDir(from)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if _, _, ok := format.ParseWALFile(name); !ok {
			continue
		}
		if err := copyFile(disk.OS(), filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return n, err
		}
		n++
	}
	return n, disk.OS().SyncDir(to)
}

// placeBytes is how much copyFile reads at once.
const placeBytes = 4 << 20

// copyFile copies a file. On return its bytes are durable, but not its name.
func copyFile(fsys disk.FS, from, to string) (err error) {
	x := &inspector{fs: fsys}
	in, err := x.openForRead(from)
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()               // only read
	if err := format.LockWhenFree(in); err != nil { // a write of a killed process may still be under way
		return fmt.Errorf("%s: %w", from, err)
	}
	out, err := fsys.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, disk.FilePerm)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	buf := disk.AlignedAlloc(placeBytes)
	for at := int64(0); ; at += placeBytes {
		n, err := in.ReadAt(buf, at)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if _, werr := out.WriteAt(buf[:n], at); werr != nil {
			return werr
		}
		if n < len(buf) {
			return out.Fdatasync()
		}
	}
}
