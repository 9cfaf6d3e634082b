package offline

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// ErrInUse means that a process has the data directory open.
var ErrInUse = errors.New("engine: the data directory is in use")

// setAsideName is the folder that Repair moves files to.
const setAsideName = "set-aside"

// inspector reads one data directory. It holds the directory's lock.
type inspector struct {
	fs   disk.FS
	dir  string
	lock io.Closer
	meta format.Meta
	// The errors of the meta file and of its copy; see identify.
	metaErr, copyErr error

	kept       map[string]disk.File      // open kept files, by path
	second     map[int]map[uint64]string // results of secondNames, by shard
	keptDamage *format.CorruptionError   // what follow has met last, with the whole path

	rebuilt map[int][][]byte // by shard: encoded entries that count as the newest of its checkpoint; see rebuild.go

	progress tracker
}

// inspect locks the directory and identifies it.
func inspect(fsys disk.FS, dir string) (*inspector, error) {
	if fsys == nil {
		fsys = disk.OS()
	}
	x := &inspector{fs: fsys, dir: dir}
	if _, err := fsys.Stat(dir); err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	var err error
	if x.lock, err = lockExisting(fsys, x.path(format.LockName)); err != nil {
		return nil, fmt.Errorf("%w: %s", err, dir)
	}
	if err := x.identify(); err != nil {
		x.close()
		return nil, err
	}
	return x, nil
}

// Hold locks a data directory that no process has open and returns its identity. It is for work on files that other
// parts of the broker keep there. release unlocks the directory. A nil fsys is the machine's filesystem.
func Hold(fsys disk.FS, dir string) (m format.Meta, release func(), err error) {
	x, err := inspect(fsys, dir)
	if err != nil {
		return format.Meta{}, nil, err
	}
	if x.metaErr != nil {
		x.close()
		return format.Meta{}, nil, fmt.Errorf("engine: %s: %w; see: millrace log repair", x.path(format.MetaName), x.metaErr)
	}
	return x.meta, x.close, nil
}

func (x *inspector) close() {
	x.closeKept()
	if x.lock != nil {
		_ = x.lock.Close()
		x.lock = nil
	}
}

// lockExisting locks the file at path without creating it.
func lockExisting(fsys disk.FS, path string) (io.Closer, error) {
	f, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // the directory was copied without its lock file: no process has it open
	}
	if err != nil {
		return nil, err
	}
	if err := f.TryLock(); err != nil {
		_ = f.Close()
		if errors.Is(err, disk.ErrLocked) {
			return nil, ErrInUse
		}
		return nil, err
	}
	return disk.AsLock(f), nil
}

func (x *inspector) path(parts ...string) string {
	return filepath.Join(append([]string{x.dir}, parts...)...)
}

// relative returns a path relative to the data directory, for the output.
func (x *inspector) relative(path string) string {
	if rel, err := filepath.Rel(x.dir, path); err == nil {
		return rel
	}
	return path
}

// shardIDs returns the numbers of the shard folders, in order.
func (x *inspector) shardIDs() ([]int, error) {
	names, err := x.fs.ReadDir(x.dir)
	if err != nil {
		return nil, fmt.Errorf("engine: %w", err)
	}
	var ids []int
	for _, name := range names {
		if id, ok := format.ParseShardDir(name); ok {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids, nil
}

// openForRead opens a file for direct reads if the filesystem supports them, because the page cache may lack the last
// direct writes of a process that was killed.
func (x *inspector) openForRead(path string) (disk.File, error) {
	f, err := x.fs.OpenFile(path, os.O_RDONLY|disk.Direct, 0)
	if errors.Is(err, syscall.EINVAL) {
		f, err = x.fs.OpenFile(path, os.O_RDONLY, 0)
	}
	return f, err
}
