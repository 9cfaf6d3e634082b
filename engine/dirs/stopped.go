package dirs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// The functions here work on the directories of a node that does not run.

// ErrInUse means that a broker has the directory open.
var ErrInUse = errors.New("a broker uses the data directory: stop it first")

// ReadTable returns the table in a home directory. A node with one directory gets a table that lists no replicas. It may
// be called while the broker runs.
func ReadTable(fsys disk.FS, home string) (*format.Table, error) {
	s := look(fsys, home)
	switch {
	case s.empty:
		return nil, fmt.Errorf("%s is not a data directory: %w", home, fs.ErrNotExist)
	case s.err != nil:
		return nil, fmt.Errorf("%s: %w", home, s.err)
	case s.meta.Home != format.ID{}:
		return nil, fmt.Errorf("%s is not the home directory of node %d: name the one that has the folder raft", home, s.meta.NodeID)
	case s.meta.Features&format.SeveralDirs == 0:
		return &format.Table{Format: format.TableVersion, Dirs: []format.TableDir{{ID: s.meta.DirectoryID, Path: absolute(home), State: format.DirInUse}}}, nil
	}
	return format.ReadTable(fsys, filepath.Join(home, format.TableName))
}

func hold(fsys disk.FS, dir string) (io.Closer, error) {
	lock, err := fsys.Lock(filepath.Join(dir, format.LockName))
	if errors.Is(err, disk.ErrLocked) {
		return nil, fmt.Errorf("%s: %w", dir, ErrInUse)
	}
	return lock, err
}

// Find returns the directory of a table that has an id, or was last seen at a path.
func Find(t *format.Table, idOrPath string) (*format.TableDir, error) {
	var found []int
	for i, row := range t.Dirs {
		if row.ID.String() == idOrPath || row.Path == absolute(idOrPath) && row.State != format.DirRemoved {
			found = append(found, i)
		}
	}
	switch len(found) {
	case 0:
		return nil, fmt.Errorf("the node has no data directory %q", idOrPath)
	case 1:
		return &t.Dirs[found[0]], nil
	default:
		return nil, fmt.Errorf("%d data directories were last seen at %s: name one by its id", len(found), idOrPath)
	}
}

// Remove gives up a directory for good. At the next start its replicas are lost: they leave ISR and ELR, and then begin
// anew in the other directories. Nothing is deleted on its disk.
func Remove(fsys disk.FS, home string, id format.ID) error {
	if _, err := ReadTable(fsys, home); err != nil {
		return err // before a lock file is made
	}
	lock, err := hold(fsys, home)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // nothing was written to it
	t, err := ReadTable(fsys, home)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(t.Dirs, func(row format.TableDir) bool { return row.ID == id })
	if i <= 0 {
		return fmt.Errorf("%s is the home directory, or none of this node", id)
	}
	t.Dirs[i].State = format.DirRemoved
	return disk.WriteFileAtomic(fsys, filepath.Join(home, format.TableName), t.Encode())
}

// Release lets the next new home of its node adopt a directory whose home is lost. The new home is a new identity, so the
// cluster trusts none of the adopted replicas until they have caught up.
func Release(fsys disk.FS, dir string) error {
	if s := look(fsys, dir); !s.used() || s.meta.Home == (format.ID{}) {
		return errors.Join(fmt.Errorf("%s is not one of the further data directories of a node", dir), s.err)
	}
	lock, err := hold(fsys, dir)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // nothing was written to it
	s := look(fsys, dir)
	if s.err != nil {
		return s.err
	}
	s.meta.Home = format.AnyHome
	return disk.WriteFileAtomic(fsys, filepath.Join(dir, format.MetaName), s.meta.Encode())
}
