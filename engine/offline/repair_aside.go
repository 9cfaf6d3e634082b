package offline

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"syscall"

	"millrace/engine/disk"
)

// remove deletes a file durably. A missing file is no error.
func (r *repair) remove(path string) error {
	if err := r.x.fs.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("engine: %w", err)
	}
	return r.x.fs.SyncDir(filepath.Dir(path))
}

// asidePath returns where a file is moved to. The first call creates the folder of this run.
func (r *repair) asidePath(path string) (string, error) {
	if r.aside == "" {
		names, err := r.x.fs.ReadDir(r.x.path(setAsideName))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", fmt.Errorf("engine: %w", err)
		}
		newest := 0
		for _, name := range names {
			if n, err := strconv.Atoi(name); err == nil {
				newest = max(newest, n)
			}
		}
		r.aside = r.x.path(setAsideName, fmt.Sprintf("%04d", newest+1))
		r.report.SetAside = r.aside
	}
	to := filepath.Join(r.aside, r.x.relative(path))
	if err := disk.MkdirAllDurable(r.x.fs, filepath.Dir(to), disk.DirPerm); err != nil {
		return "", fmt.Errorf("engine: %w", err)
	}
	return to, nil
}

// setAside moves a file to the folder of this run, or a folder file by file. A missing file is no error.
func (r *repair) setAside(path string) error {
	info, err := r.x.fs.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	if info.IsDir {
		names, err := r.x.fs.ReadDir(path)
		if err != nil {
			return fmt.Errorf("engine: %w", err)
		}
		for _, name := range names {
			if err := r.setAside(filepath.Join(path, name)); err != nil {
				return err
			}
		}
		return r.remove(path)
	}
	to, err := r.asidePath(path)
	if err != nil {
		return err
	}
	err = r.x.fs.Rename(path, to)
	if errors.Is(err, syscall.EXDEV) { // the WAL is on another disk
		if err = copyFile(r.x.fs, path, to); err == nil {
			err = r.x.fs.Remove(path)
		}
	}
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	for _, dir := range []string{filepath.Dir(to), filepath.Dir(path)} {
		if err := r.x.fs.SyncDir(dir); err != nil {
			return fmt.Errorf("engine: %w", err)
		}
	}
	r.did("set %s aside", r.x.relative(path))
	return nil
}

// copyAside is setAside for a file that must stay for now.
func (r *repair) copyAside(path string) error {
	to, err := r.asidePath(path)
	if err == nil {
		err = copyFile(r.x.fs, path, to)
	}
	if err == nil {
		err = r.x.fs.SyncDir(filepath.Dir(to))
	}
	if err != nil {
		return fmt.Errorf("engine: %w", err)
	}
	r.did("copied %s aside", r.x.relative(path))
	return nil
}
