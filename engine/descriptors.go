package engine

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"millrace/engine/disk"
)

// patientFS waits while the process has no file descriptor left, from Engine.Start on. Connections and readers will
// close some, whereas a failed write would end the service of the directory. Opening a file for reading does not wait,
// because the reader may hold descriptors that others wait for.
type patientFS struct {
	disk.FS
	e *Engine
}

func (p patientFS) OpenFile(name string, flag int, perm fs.FileMode) (f disk.File, err error) {
	if flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		return p.FS.OpenFile(name, flag, perm)
	}
	err = p.try(func() error {
		f, err = p.FS.OpenFile(name, flag, perm)
		return err
	})
	return f, err
}

func (p patientFS) ReadDir(dir string) (names []string, err error) {
	err = p.try(func() error {
		names, err = p.FS.ReadDir(dir)
		return err
	})
	return names, err
}

func (p patientFS) SyncDir(dir string) error {
	return p.try(func() error { return p.FS.SyncDir(dir) })
}

func (p patientFS) try(open func() error) error {
	for warned := false; ; warned = true {
		err := open()
		if !disk.NoDescriptor(err) || !p.e.started.Load() {
			return err
		}
		if !warned {
			p.e.o.Warn("waiting for a file descriptor; raise the open file limit (LimitNOFILE, ulimit -n): %v", err)
		}
		select {
		case <-p.e.quit:
			return open() // the connections are closed by now
		case <-time.After(backgroundTick): // how long a thread rests, not what time it is
		}
	}
}

// openDirect opens a file for direct I/O, or buffered where the filesystem has none.
func (e *Engine) openDirect(path string, flag int) (disk.File, error) {
	if !e.buffered.Load() {
		f, err := e.fs.OpenFile(path, flag|disk.Direct, disk.FilePerm)
		if !errors.Is(err, syscall.EINVAL) {
			return f, err
		}
		if !e.buffered.Swap(true) {
			e.o.Warn("%s: the filesystem has no direct I/O; writes go through the page cache", e.o.Dir)
		}
	}
	return e.fs.OpenFile(path, flag, disk.FilePerm)
}
