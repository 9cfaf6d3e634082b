package segments

import (
	"errors"
	"io"
	"math"
	"os"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// Another program may delete a log's folder or its active segment. Without Options.Heals that fails the data directory. With it the log
// goes on in new files, and the lost batches are damage like any other.

// inFolder runs a step that needs the log's folder, and repeats it in a new folder if that was deleted.
func (l *List) inFolder(step func() error) error {
	o, err := &l.store.o, step()
	for tries := 0; tries < 3 && o.Heals && isMissing(err); tries++ { // the deletion may still be running
		if _, gone := o.FS.Stat(o.Dir); gone != nil {
			break // the disk may be unmounted
		}
		if err = disk.MkdirAllDurable(o.FS, l.dir, disk.DirPerm); err == nil {
			_ = l.Report(0, math.MaxInt64, &format.CorruptionError{File: l.dir, Pos: -1, Reason: "the folder or a file in it was deleted"})
			err = step()
		}
	}
	return err
}

// openForWrite opens the segment's file, or creates it. In place of a deleted file it creates an empty one with a durable name.
func (g *Segment) openForWrite(create bool) (f *openFile, err error) {
	l, again := g.list, false
	err = l.inFolder(func() (err error) {
		if f, err = l.store.files.acquire(g, true, create || again); err == nil && again {
			l.store.files.forgetKey(fileKey{g: g}) // readers may have the deleted file open
			if err = l.store.o.SyncDir(l.dir); err != nil {
				f.Release()
			}
		}
		again = true
		return err
	})
	return f, err
}

// restore copies a deleted file that is still open to its old name, because the WAL is about to give up its newest batches. It takes the
// write lock.
func (g *Segment) restore(deleted disk.File) error {
	l, s := g.list, g.list.store
	l.Lock()
	defer l.Unlock()
	s.o.Warn("%s was deleted while the broker was running, and is written again", g.Path())
	defer s.files.forgetKey(fileKey{g: g})
	buf := disk.AlignedAlloc(walkBytes)
	return disk.Final(l.inFolder(func() error {
		f, err := s.o.OpenDirect(g.Path(), os.O_WRONLY|os.O_CREATE)
		if err != nil {
			return err
		}
		_, err = io.CopyBuffer(io.NewOffsetWriter(f, 0), io.NewSectionReader(deleted, 0, disk.AlignDown(g.size+format.BlockSize-1)), buf)
		return errors.Join(err, f.Fdatasync(), f.Close(), s.o.SyncDir(l.dir))
	}))
}
