package scratch

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
)

const prefix = "millrace-temporary-"

// ourName matches the names that os.MkdirTemp derives from prefix.
var ourName = regexp.MustCompile(`^` + prefix + `\d+$`)

// errTaken means that another process holds a directory, or has removed it.
var errTaken = errors.New("the directory belongs to another process")

// Dir is a directory that this process holds.
type Dir struct {
	// Path is absolute.
	Path string
	lock *os.File
}

// New creates a directory in parent that only this user may enter. It first removes this user's abandoned directories there.
func New(parent string) (*Dir, error) {
	parent, err := filepath.Abs(parent)
	if err != nil {
		return nil, err
	}
	removeAbandoned(parent)
	for {
		path, err := os.MkdirTemp(parent, prefix)
		if err != nil {
			return nil, err
		}
		// Until it is locked, the new directory looks abandoned to a process that starts at the same moment.
		if d, err := hold(path); !errors.Is(err, errTaken) && !errors.Is(err, fs.ErrNotExist) {
			if err != nil {
				return nil, errors.Join(err, os.Remove(path))
			}
			return d, nil
		}
	}
}

// Remove deletes the directory with everything in it.
func (d *Dir) Remove() error {
	return errors.Join(os.RemoveAll(d.Path), d.lock.Close())
}

// removeAbandoned ignores errors: what it cannot remove does not hinder a new broker.
func removeAbandoned(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		if !ourName.MatchString(e.Name()) {
			continue
		}
		if d, err := hold(filepath.Join(parent, e.Name())); err == nil {
			_ = d.Remove()
		}
	}
}

// hold locks a directory of this user. It follows no symbolic link, because other users may write to the parent.
func hold(path string) (*Dir, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	if err := lockOwn(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Dir{Path: path, lock: f}, nil
}

// lockOwn locks an open directory, and then checks that it is this user's and still has its name.
func lockOwn(f *os.File) error {
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		return errTaken
	} else if err != nil {
		return &fs.PathError{Op: "lock", Path: f.Name(), Err: err}
	}
	opened, errOpened := f.Stat()
	named, errNamed := os.Lstat(f.Name())
	switch {
	case errOpened != nil || errNamed != nil:
		return errors.Join(errOpened, errNamed)
	case !os.SameFile(opened, named):
		return errTaken
	case int(opened.Sys().(*syscall.Stat_t).Uid) != os.Geteuid():
		return &fs.PathError{Op: "lock", Path: f.Name(), Err: errors.New("another user owns it")}
	}
	return nil
}
