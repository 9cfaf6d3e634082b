package audit

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
)

// Stdout is the name of the file that stands for the process's standard output.
const Stdout = "stdout"

// file is the file of the trail. One goroutine uses it at a time.
type file struct {
	path string
	f    *os.File    // nil if it could not be opened
	info os.FileInfo // of f, when it was opened
	torn bool        // the file does not end with a whole line
}

// follow opens the file at the path, unless that one is open. So the trail moves on when its file is renamed or removed.
func (f *file) follow() error {
	if f.f != nil {
		if f.path == Stdout {
			return nil
		}
		if now, err := os.Stat(f.path); err == nil && os.SameFile(now, f.info) {
			return nil
		}
		f.close()
	}
	opened, err := f.open()
	if err != nil {
		return err
	}
	if f.info, err = opened.Stat(); err != nil {
		return errors.Join(err, opened.Close())
	}
	f.f, f.torn = opened, false
	if f.regular() {
		f.torn = endsTorn(f.path, f.info.Size())
		_ = syncDir(filepath.Dir(f.path)) // the broker need not have the permission to read the directory
	}
	return nil
}

func (f *file) open() (*os.File, error) {
	if f.path != Stdout { // without O_NONBLOCK, a named pipe would wait for its reader
		return os.OpenFile(f.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK, 0o640)
	}
	fd, err := syscall.Dup(syscall.Stdout) // Go ends the process if a write to descriptor 1 finds the pipe closed
	if err != nil {
		return nil, os.NewSyscallError("dup", err)
	}
	return os.NewFile(uintptr(fd), Stdout), nil
}

// regular reports whether the file is one that the trail may flush and truncate.
func (f *file) regular() bool { return f.path != Stdout && f.info.Mode().IsRegular() }

// endsTorn reports whether a file ends within a line, as it can after a power failure.
func endsTorn(path string, size int64) bool {
	if size == 0 {
		return false
	}
	r, err := os.Open(path)
	if err != nil {
		return false
	}
	defer func() { _ = r.Close() }() // it was only read
	last := make([]byte, 1)
	_, err = r.ReadAt(last, size-1)
	return err == nil && last[0] != '\n'
}

// append writes whole lines. After an error it takes back what it has written, so that the caller can repeat the call.
func (f *file) append(lines []byte, flush bool) error {
	if err := f.follow(); err != nil {
		return err
	}
	if f.torn {
		lines = append([]byte{'\n'}, lines...)
	}
	n, err := f.f.Write(lines)
	if err == nil && flush && f.regular() {
		err = f.f.Sync()
	}
	if n > 0 && (err == nil || !f.takeBack(n)) {
		f.torn = lines[n-1] != '\n'
	}
	return err
}

// takeBack removes the last n bytes, and reports whether the file allows that.
func (f *file) takeBack(n int) bool {
	info, err := f.f.Stat()
	return err == nil && f.regular() && f.f.Truncate(max(info.Size()-int64(n), 0)) == nil
}

func (f *file) close() {
	if f.f != nil {
		_ = f.f.Close() // the lines of changes are flushed already
		f.f = nil
	}
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
