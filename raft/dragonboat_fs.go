package raft

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/vfs"

	"millrace/engine/disk"
)

// libraryFS gives dragonboat its files through disk.FS, so that tests can simulate power losses under its snapshots
// too. It also removes the host name from paths: dragonboat puts it there and refuses to start when it has changed.
// <dir>/<host name>/... becomes <dir>/snapshots/.... Files in which dragonboat notes its identity are not written,
// because the journal, the engine's meta file and the replicated state have it.
//
// Dragonboat ends the process when it cannot write a snapshot, so errors of changes do not reach it. Without space or a
// file descriptor the operation is repeated. Any other error is reported through fail, and its caller blocks.
// Once the log was aborted no file changes any more, and every writing goroutine ends: a pretended success would make
// dragonboat fail at the missing file. It does not block, because it may hold a lock that all nodes of a process share.
type libraryFS struct {
	fs      disk.FS
	dir     string // absolute path of the metadata
	host    string // host name that dragonboat puts into its paths
	log     *slog.Logger
	fail    func(error)
	aborted <-chan struct{}
	// waiting: an operation is being repeated or has failed.
	waiting atomic.Bool
	// started: dragonboat's own goroutines use the files. Before that, errors are returned to Open.
	started atomic.Bool
}

// run executes an operation until it succeeds. It returns only what dragonboat expects of a healthy disk: success,
// end of file, or that a name does not exist.
func (l *libraryFS) run(op func() error) error {
	for {
		select {
		case <-l.aborted:
			runtime.Goexit()
		default:
		}
		err := op()
		if err == nil || errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) || !l.started.Load() {
			l.waiting.Store(false)
			return err
		}
		switch waited := l.waiting.Swap(true); {
		case !disk.NoSpace(err) && !disk.NoDescriptor(err):
			l.fail(fmt.Errorf("metadata snapshot: %w", err))
			<-l.aborted
		case waited:
		case disk.NoSpace(err):
			l.log.Error("metadata snapshot: no space, waiting", "err", err)
		default:
			l.log.Error(noDescriptorMessage, "err", err)
		}
		select {
		case <-l.aborted:
		case <-time.After(fullRetry):
		}
	}
}

// remove executes an operation that only deletes or flushes. After an abort it does nothing.
func (l *libraryFS) remove(op func() error) error {
	select {
	case <-l.aborted:
		return nil
	default:
		return l.run(op)
	}
}

const fullRetry = 200 * time.Millisecond

var _ vfs.FS = (*libraryFS)(nil)

const (
	snapshotDir    = "snapshots"
	snapshotSuffix = ".gbsnap"
)

// identityFiles are the files at the top of its directory in which dragonboat notes its identity.
var identityFiles = map[string]bool{"dragonboat.ds": true, "NODEHOST.ID": true, "LOCK": true}

// real maps a path of dragonboat to the one on disk.
func (l *libraryFS) real(name string) (path string, isSwallowed bool) {
	rel, err := filepath.Rel(l.dir, name)
	if err != nil {
		return name, false
	}
	if identityFiles[rel] {
		return name, true
	}
	first, rest, _ := strings.Cut(rel, string(filepath.Separator))
	if first != l.host {
		return name, false
	}
	return filepath.Join(l.dir, snapshotDir, rest), false
}

func (l *libraryFS) open(name string, flag int) (vfs.File, error) {
	path, gone := l.real(name)
	if gone {
		if flag&os.O_CREATE != 0 {
			return discardFile{}, nil
		}
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
	}
	var f disk.File
	openFile := func() (err error) {
		f, err = l.fs.OpenFile(path, flag, 0o644)
		return err
	}
	if err := l.run(openFile); err != nil {
		return nil, err
	}
	return &libraryFile{File: f, fs: l}, nil
}

func (l *libraryFS) Create(name string) (vfs.File, error) {
	return l.open(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
}

func (l *libraryFS) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	open := func() (vfs.File, error) { return l.open(name, os.O_RDONLY) }
	if strings.HasSuffix(name, snapshotSuffix) {
		return &unreadSnapshot{open: open}, nil
	}
	return open()
}

func (l *libraryFS) OpenForAppend(name string) (vfs.File, error) {
	f, err := l.open(name, os.O_RDWR)
	if err == nil {
		_, err = f.Seek(0, io.SeekEnd)
	}
	return f, err
}

func (l *libraryFS) OpenDir(name string) (vfs.File, error) {
	path, _ := l.real(name)
	info, err := l.stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir {
		return nil, &fs.PathError{Op: "open", Path: path, Err: errors.New("not a directory")}
	}
	return &libraryDir{fs: l, path: path}, nil
}

func (l *libraryFS) Remove(name string) error {
	path, _ := l.real(name)
	return l.remove(func() error { return l.fs.Remove(path) })
}

func (l *libraryFS) RemoveAll(name string) error {
	path, _ := l.real(name)
	return l.remove(func() error { return removeAll(l.fs, path) })
}

func removeAll(fsys disk.FS, path string) error {
	info, err := fsys.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.IsDir {
		names, err := fsys.ReadDir(path)
		if err != nil {
			return err
		}
		for _, n := range names {
			if err := removeAll(fsys, filepath.Join(path, n)); err != nil {
				return err
			}
		}
	}
	return fsys.Remove(path)
}

func (l *libraryFS) Rename(from, to string) error {
	f, _ := l.real(from)
	t, _ := l.real(to)
	return l.run(func() error { return l.fs.Rename(f, t) })
}

func (l *libraryFS) MkdirAll(dir string, perm os.FileMode) error {
	path, _ := l.real(dir)
	return l.run(func() error { return l.fs.MkdirAll(path, perm) })
}

func (l *libraryFS) List(dir string) (names []string, err error) {
	path, _ := l.real(dir)
	err = l.run(func() (err error) {
		names, err = l.fs.ReadDir(path)
		return err
	})
	return names, err
}

func (l *libraryFS) Stat(name string) (os.FileInfo, error) {
	path, gone := l.real(name)
	if gone {
		return nil, &fs.PathError{Op: "stat", Path: name, Err: fs.ErrNotExist}
	}
	info, err := l.stat(path)
	if err != nil {
		return nil, err
	}
	return fileInfo{name: filepath.Base(path), info: info}, nil
}

func (l *libraryFS) stat(path string) (info disk.FileInfo, err error) {
	err = l.run(func() (err error) {
		info, err = l.fs.Stat(path)
		return err
	})
	return info, err
}

func (l *libraryFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	free, total, err := l.fs.Statfs(l.dir)
	return vfs.DiskUsage{AvailBytes: uint64(free), TotalBytes: uint64(total), UsedBytes: uint64(total - free)}, err
}

// Lock locks nothing: Open holds the lock of the directory before dragonboat starts.
func (l *libraryFS) Lock(string) (io.Closer, error) { return discardFile{}, nil }

func (l *libraryFS) Link(string, string) error { return errors.ErrUnsupported }

func (l *libraryFS) ReuseForWrite(string, string) (vfs.File, error) {
	return nil, errors.ErrUnsupported
}

func (l *libraryFS) PathBase(path string) string    { return filepath.Base(path) }
func (l *libraryFS) PathJoin(elem ...string) string { return filepath.Join(elem...) }
func (l *libraryFS) PathDir(path string) string     { return filepath.Dir(path) }

// libraryFile adds a position to a disk.File.
type libraryFile struct {
	disk.File
	fs  *libraryFS
	mu  sync.Mutex
	pos int64
}

func (f *libraryFile) Read(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.ReadAt(p, f.pos)
	f.pos += int64(n)
	if n > 0 && errors.Is(err, io.EOF) {
		err = nil // io.ReadFull expects the bytes before the end of file
	}
	return n, err
}

func (f *libraryFile) Write(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.WriteAt(p, f.pos)
	f.pos += int64(n)
	return n, err
}

func (f *libraryFile) ReadAt(p []byte, off int64) (n int, err error) {
	err = f.fs.run(func() (err error) {
		n, err = f.File.ReadAt(p, off)
		return err
	})
	return n, err
}

// Size is used by Stat and Seek.
func (f *libraryFile) Size() (size int64, err error) {
	err = f.fs.run(func() (err error) {
		size, err = f.File.Size()
		return err
	})
	return size, err
}

func (f *libraryFile) WriteAt(p []byte, off int64) (int, error) {
	err := f.fs.run(func() error {
		_, err := f.File.WriteAt(p, off)
		return err
	})
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

func (f *libraryFile) Seek(offset int64, whence int) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch whence {
	case io.SeekStart:
	case io.SeekCurrent:
		offset += f.pos
	case io.SeekEnd:
		size, err := f.Size()
		if err != nil {
			return 0, err
		}
		offset += size
	}
	if offset < 0 {
		return 0, fs.ErrInvalid
	}
	f.pos = offset
	return offset, nil
}

// Close reports no error, because important data was flushed before.
func (f *libraryFile) Close() error {
	_ = f.File.Close()
	return nil
}

// Sync hides the kind of an error, so that run does not repeat it on a full disk: after a failed flush it is unknown
// what is durable.
func (f *libraryFile) Sync() error {
	return f.fs.run(func() error {
		if err := f.Fdatasync(); err != nil {
			return errors.New(err.Error())
		}
		return nil
	})
}

func (f *libraryFile) Stat() (os.FileInfo, error) {
	size, err := f.Size()
	return fileInfo{name: filepath.Base(f.Name()), info: disk.FileInfo{Size: size}}, err
}

// unreadSnapshot is a snapshot's file that dragonboat has opened for reading. Its sender calls only ReadAt, which reads nothing and
// cannot fail, because sendingConnection provides the bytes. Its loader calls Read and Stat, which open the file.
type unreadSnapshot struct {
	discardFile
	open func() (vfs.File, error)
	file vfs.File
}

func (s *unreadSnapshot) ReadAt(p []byte, _ int64) (int, error) { return len(p), nil }

func (s *unreadSnapshot) ensureOpen() (err error) {
	if s.file == nil {
		s.file, err = s.open()
	}
	return err
}

func (s *unreadSnapshot) Read(p []byte) (int, error) {
	if err := s.ensureOpen(); err != nil {
		return 0, err
	}
	return s.file.Read(p)
}

func (s *unreadSnapshot) Stat() (os.FileInfo, error) {
	if err := s.ensureOpen(); err != nil {
		return nil, err
	}
	return s.file.Stat()
}

func (s *unreadSnapshot) Close() error {
	if s.file == nil {
		return nil
	}
	return s.file.Close()
}

// libraryDir is a directory that is opened only to be flushed.
type libraryDir struct {
	discardFile
	fs   *libraryFS
	path string
}

func (d *libraryDir) Sync() error {
	return d.fs.remove(func() error { return d.fs.fs.SyncDir(d.path) })
}

func (d *libraryDir) Stat() (os.FileInfo, error) {
	return fileInfo{name: filepath.Base(d.path), info: disk.FileInfo{IsDir: true}}, nil
}

// discardFile is an empty file that discards writes.
type discardFile struct{}

func (discardFile) Read([]byte) (int, error)               { return 0, io.EOF }
func (discardFile) ReadAt([]byte, int64) (int, error)      { return 0, io.EOF }
func (discardFile) Write(p []byte) (int, error)            { return len(p), nil }
func (discardFile) WriteAt(p []byte, _ int64) (int, error) { return len(p), nil }
func (discardFile) Seek(int64, int) (int64, error)         { return 0, nil }
func (discardFile) Sync() error                            { return nil }
func (discardFile) Close() error                           { return nil }
func (discardFile) Stat() (os.FileInfo, error)             { return fileInfo{}, nil }

// fileInfo is what dragonboat needs of a file: its size, and whether it is a directory.
type fileInfo struct {
	name string
	info disk.FileInfo
}

func (i fileInfo) Name() string       { return i.name }
func (i fileInfo) Size() int64        { return i.info.Size }
func (i fileInfo) IsDir() bool        { return i.info.IsDir }
func (i fileInfo) ModTime() time.Time { return time.Time{} }
func (i fileInfo) Sys() any           { return nil }

func (i fileInfo) Mode() os.FileMode {
	if i.info.IsDir {
		return os.ModeDir | 0o755
	}
	return 0o644
}
