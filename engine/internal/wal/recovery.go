package wal

import (
	"fmt"
	"os"
	"slices"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// Only recovery may call the methods of this file that change a File or a List.

// Open opens and locks one WAL file. Its generation stays 0 if it has no header.
func (d *Folder) Open(name string) (*File, error) {
	f, err := d.o.OpenDirect(d.path(name), os.O_RDWR)
	if err != nil {
		return nil, err
	}
	n, damaged, _ := format.ParseWALFile(name)
	if !format.IsKeptWALFile(name) {
		d.number = max(d.number, n)
	}
	w := &File{f: f, name: name, damaged: damaged}
	if err = format.LockWhenFree(f); err != nil {
		err = fmt.Errorf("engine: %s: %w", d.path(name), err)
	} else if w.size, err = f.Size(); err == nil {
		err = d.readHeaders(w)
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return w, nil
}

func (d *Folder) readHeaders(w *File) error {
	path, f, b := d.path(w.name), &format.Readable{F: w.f}, disk.AlignedAlloc(format.BlockSize)
	for _, pos := range format.WALHeaderPlaces(w.size) {
		if err := format.ReadFull(f, b, pos); err != nil {
			return err
		}
		h, ok, err := format.ParseWALFileHeader(b)
		if err == nil && ok && (h.DirectoryID != d.o.ID.Directory || h.Shard != d.o.ID.Shard) {
			err = &format.CorruptionError{File: path, Pos: pos, Reason: "WAL file of another directory or shard"}
		}
		if err != nil {
			return err
		}
		// If the headers differ, the newest use of the file did not get beyond its first commits.
		if ok && h.Generation > w.generation {
			w.generation, w.firstLSN, w.salt = h.Generation, h.FirstLSN, h.Salt
		}
		w.cut = !ok || pos == 0
	}
	switch {
	case w.generation == 0 && !format.IsWALSize(w.size):
		return &format.CorruptionError{File: path, Pos: w.size, Reason: "impossible size of a WAL file"}
	case len(f.Bad) > 1:
		return &format.CorruptionError{File: path, Pos: 0, Reason: "the device can read neither header"}
	}
	return nil
}

// Rename gives a file another base name, which is not durable yet.
func (d *Folder) Rename(w *File, name string) error {
	if err := d.o.FS.Rename(d.path(w.name), d.path(name)); err != nil {
		return err
	}
	w.name = name
	return nil
}

// Window returns a reader of the file's commits.
func (w *File) Window() *format.WALWindow { return format.NewWALWindow(w.f, w.size, w.cut) }

// Salt returns the salt of the newest use, which the caller must not change.
func (w *File) Salt() *[format.SaltBytes]byte { return &w.salt }

// TrimSize ignores the incomplete last block of a file that was cut off.
func (w *File) TrimSize() { w.size = disk.AlignDown(w.size) }

// EndAt sets the last commit that counts. It must precede List.Adopt, and may only lower the LSN afterwards.
func (w *File) EndAt(lsn uint64) { w.lastLSN = lsn }

// MarkKept makes an opened file a kept one, with the result of Kept.
func (w *File) MarkKept(kept any) { w.kept = kept }

// MarkDamaged keeps the file from being used again.
func (w *File) MarkDamaged() { w.damaged = true }

// Damaged reports whether MarkDamaged was called, or the name marks the file as damaged.
func (w *File) Damaged() bool { return w.damaged }

// SetHeld says whether the file has a second name for log repair. It is then deleted instead of being used again.
func (w *File) SetHeld(held bool) { w.held = held }

// Held returns what SetHeld was given.
func (w *File) Held() bool { return w.held }

// SkipGenerations notes that an earlier process has given out the generations up to g.
func (l *List) SkipGenerations(g uint64) { l.generation = max(l.generation, g) }

// Adopt takes an opened file. Files must come in the order of their generations. The checkpoint covers the records below replay.
func (l *List) Adopt(w *File, replay uint64) {
	needed := w.lastLSN >= replay || w.kept != nil || w.held
	if w.generation == 0 {
		needed = w.kept != nil && !w.damaged // prepared, or its headers have rotted
	}
	switch {
	case needed:
		l.full = append(l.full, w)
	case w.damaged:
		l.damaged = append(l.damaged, w)
	default:
		l.free = append(l.free, w)
	}
}

// TakeSmall removes a free file that may not hold a whole commit. It returns nil if there is none.
func (l *List) TakeSmall() *File {
	i := slices.IndexFunc(l.free, l.isSmall)
	if i < 0 {
		return nil
	}
	w := l.free[i]
	l.free = slices.Delete(l.free, i, i+1)
	return w
}
