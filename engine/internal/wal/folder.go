package wal

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/window"
)

// Options are what a Folder needs of its shard. All fields must be set.
type Options struct {
	FS  disk.FS
	Dir string
	ID  Identity

	// OpenDirect opens a file, with direct I/O where the filesystem has it.
	OpenDirect func(path string, flag int) (disk.File, error)
	// SyncDir makes the names in a folder durable.
	SyncDir func(dir string) error
	// WriteZeros durably overwrites a range of whole blocks, at the pace that the commits allow for its class.
	WriteZeros func(f disk.File, from, to int64, class gate.Class) error

	Warn     func(format string, args ...any)
	OnWindow func(window.ID)
}

// Folder makes, opens, erases and deletes the files of one WAL. Any thread may call Delete, and one at a time the other methods.
type Folder struct {
	o      Options
	number int // of the newest recycled file
}

// NewFolder returns the Folder of a directory. Open must see each of its files before the first Create, which otherwise repeats a name.
func NewFolder(o Options) *Folder { return &Folder{o: o} }

func (d *Folder) path(name string) string { return filepath.Join(d.o.Dir, name) }

// Create makes a file of the given size with every block written, durable under its name. It blocks on the device.
func (d *Folder) Create(size int64) (*File, error) {
	d.o.OnWindow(window.WALCreate)
	defer d.o.OnWindow(window.Idle)
	d.number++
	name := format.WALFile(d.number)
	path := d.path(name)
	temp := path + format.WALTempSuffix
	f, err := d.o.OpenDirect(temp, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	disk.OverwriteInPlace(f)
	if err = d.fillZeros(f, size); err == nil {
		err = d.o.FS.Rename(temp, path)
	}
	if err != nil {
		_ = f.Close()
		_ = d.o.FS.Remove(temp) // the next try has another name
		return nil, fmt.Errorf("create WAL file: %w", err)
	}
	if err = d.o.SyncDir(d.o.Dir); err == nil {
		err = f.TryLock()
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return &File{f: f, name: name, size: size}, nil
}

func (d *Folder) fillZeros(f disk.File, size int64) error {
	// The reservation keeps the extents together; the zeros turn them into written ones.
	if err := f.Fallocate(0, size, false); err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return d.o.WriteZeros(f, 0, size, gate.Write)
}

// Delete deletes WAL files that are in no list.
func (d *Folder) Delete(files ...*File) {
	for _, w := range files {
		if err := errors.Join(d.o.FS.Remove(d.path(w.name)), w.f.Close()); err != nil {
			d.o.Warn("delete %s: %v", d.path(w.name), err)
		}
	}
}
