package disk

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// OS returns the filesystem of the machine.
func OS() FS { return osFS{} }

type osFS struct{}

func (osFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := openOSFile(name, flag, perm)
	if err != nil {
		return nil, err // returning f would make a File that is not nil
	}
	return f, nil
}

func (osFS) Rename(from, to string) error { return os.Rename(from, to) }

func (osFS) Link(from, to string) error { return os.Link(from, to) }

func (osFS) Remove(name string) error { return os.Remove(name) }

func (osFS) MkdirAll(dir string, perm fs.FileMode) error { return os.MkdirAll(dir, perm) }

func (osFS) ReadDir(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir) // sorted by name
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

func (osFS) Stat(name string) (FileInfo, error) {
	info, err := os.Stat(name)
	if err != nil {
		return FileInfo{}, err
	}
	st := info.Sys().(*syscall.Stat_t)
	return FileInfo{Size: info.Size(), IsDir: info.IsDir(), Allocated: st.Blocks * SectorSize, Links: int(st.Nlink)}, nil
}

func (osFS) SyncDir(dir string) error {
	return withDir(dir, "fsync", unix.Fsync)
}

// withDir runs call on an open descriptor of dir.
func withDir(dir, op string, call func(fd int) error) error {
	fd, err := openRetry(dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &fs.PathError{Op: "open", Path: dir, Err: err}
	}
	err = call(fd)
	if cerr := unix.Close(fd); err == nil {
		err = cerr
	}
	if err != nil {
		return &fs.PathError{Op: op, Path: dir, Err: err}
	}
	return nil
}

func (osFS) Statfs(dir string) (free, total int64, err error) {
	var st unix.Statfs_t
	if err := statfs(dir, &st); err != nil {
		return 0, 0, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	unit := BlockBytes(&st)
	return int64(st.Bavail) * unit, int64(st.Blocks) * unit, nil
}

// FreeInodes returns how many more files the filesystem of dir can have. known is false if it has no such limit, or is simulated.
func FreeInodes(fsys FS, dir string) (free int64, known bool) {
	var st unix.Statfs_t
	if fsys != OS() || unix.Statfs(dir, &st) != nil || st.Files == 0 {
		return 0, false
	}
	return int64(st.Ffree), true
}

// BlockBytes is the unit of the block counts in st: Frsize, or Bsize for filesystems that leave Frsize out. Otherwise
// Bsize is the preferred size of a transfer, which may be much larger (virtiofs).
func BlockBytes(st *unix.Statfs_t) int64 {
	if st.Frsize > 0 {
		return st.Frsize
	}
	return st.Bsize
}

func (osFS) Lock(path string) (io.Closer, error) {
	f, err := openOSFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err := f.TryLock(); err != nil {
		_ = f.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return AsLock(f), nil
}

// AsLock returns a file that TryLock has locked as one whose Close frees the lock at once. A child process has a copy of every
// descriptor from its fork until its exec, and a mere close would leave the lock to that copy.
func AsLock(f File) File {
	if f, ok := f.(*osFile); ok {
		return lockFile{f}
	}
	return f
}

type lockFile struct{ *osFile }

func (f lockFile) Close() error {
	if !f.closed.Load() {
		_ = unix.Flock(f.fd, unix.LOCK_UN) // after an error the lock ends with the last descriptor
	}
	return f.osFile.Close()
}

func (osFS) BootID() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id)), err
}

// SetModified sets the time of modification of a file of the machine. It is a hint for other programs, so errors are ignored.
func SetModified(name string, t time.Time) { _ = os.Chtimes(name, time.Time{}, t) }

// openRetry opens name and repeats calls that a signal interrupts: Go's preemption signals interrupt slow opens.
func openRetry(name string, flag int, perm uint32) (int, error) {
	for {
		fd, err := unix.Open(name, flag, perm)
		if err != unix.EINTR {
			return fd, err
		}
	}
}
