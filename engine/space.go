package engine

import (
	"errors"
	"fmt"
	"os"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
)

// The spare file holds zeros. An opening must replace small files before it can read or delete anything. On a full disk
// they take the room of the spare file, all but what the next opening needs for meta.
const (
	spareBytes    = 64 << 10
	spareBytesMin = 8 << 10
	// spareBlocksXFS is its size on XFS, which creates no file unless about a hundred blocks are free. On a full disk it has half of that.
	spareBlocksXFS = 1024
	// spareStepXFS is how many of these blocks are reserved at a time.
	spareStepXFS = 8
)

// xfsBlockBytes returns the block size of the directory's XFS, or 0 on another filesystem.
func (o *Options) xfsBlockBytes() int64 {
	if o.FS != disk.OS() {
		return 0
	}
	return disk.XFSBlockBytes(o.Dir)
}

// keepSpare makes the spare file if it is missing or too small and the disk has room.
func (e *Engine) keepSpare() error {
	if e.DiskFull() {
		return nil
	}
	info, err := e.fs.Stat(e.o.path(format.SpareName))
	if err != nil || info.Size < spareBytes {
		err = writeSpare(&e.o, spareBytes)
	}
	if info.Allocated < spareBlocksXFS*e.o.xfsBlockBytes() {
		extendSpare(&e.o, spareBlocksXFS)
	}
	return err
}

// extendSpare gives the spare file on XFS up to so many unwritten blocks, which a copy of the directory does not share. The directory
// works without them.
func extendSpare(o *Options, blocks int64) {
	step := spareStepXFS * o.xfsBlockBytes()
	if step == 0 {
		return
	}
	f, err := o.FS.OpenFile(o.path(format.SpareName), os.O_WRONLY|os.O_CREATE, disk.FilePerm)
	if err != nil {
		return
	}
	defer func() { _ = f.Close() }()
	if f.Fallocate(0, blocks/spareStepXFS*step, false) == nil { // in one piece if possible, because only long ranges can become inodes
		return
	}
	for i := int64(0); i < blocks/spareStepXFS && f.Fallocate(i*step, step, false) == nil; i++ {
	}
}

// shrinkSpare frees all of the spare file on XFS but the quarter that an opening needs, and reports whether there was more. XFS can make
// inodes of that range if all its other free space is in short pieces.
func shrinkSpare(o *Options) bool {
	least, path := spareBlocksXFS/4*o.xfsBlockBytes(), o.path(format.SpareName)
	if least == 0 {
		return false
	}
	if info, err := o.FS.Stat(path); err != nil || info.Size <= least {
		return false
	}
	f, err := o.FS.OpenFile(path, os.O_WRONLY, 0)
	return err == nil && errors.Join(f.Truncate(least), f.Fdatasync(), f.Close()) == nil
}

// borrowSpare calls f, which leads to free space. If a full XFS refuses that, it repeats f with room from the spare file, and then takes
// the room back before another program does.
func borrowSpare(o *Options, f func() error) error {
	err := f()
	if disk.NoSpace(err) && shrinkSpare(o) {
		err = f()
		extendSpare(o, spareBlocksXFS/2)
	}
	return err
}

// lendSpare calls f with the room of the spare file, except what the next opening needs, and then takes back what is left. Without a
// spare file it does nothing. Another program may take that room meanwhile, so only a deletion gets it.
func lendSpare(o *Options, f func()) {
	switch {
	case shrinkSpare(o):
		f()
		extendSpare(o, spareBlocksXFS/2)
	case o.xfsBlockBytes() == 0 && resizeSpare(o, spareBytesMin):
		f()
		resizeSpare(o, spareBytes)
	}
}

// resizeSpare cuts the spare file to n bytes, or adds zeros up to n as far as the disk has room. It reports whether the file has n bytes.
func resizeSpare(o *Options, n int64) bool {
	path := o.path(format.SpareName)
	info, err := o.FS.Stat(path)
	if err != nil {
		return false
	}
	f, err := o.FS.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return false
	}
	if info.Size > n {
		err = f.Truncate(n)
	} else {
		_, err = f.WriteAt(make([]byte, n-info.Size), info.Size)
	}
	return errors.Join(err, f.Fdatasync(), f.Close()) == nil
}

// writeSpare makes a spare file of n bytes, or none if there is no room.
func writeSpare(o *Options, n int) error {
	if err := disk.WriteFileAtomic(o.FS, o.path(format.SpareName), make([]byte, n)); err != nil && !disk.NoSpace(err) {
		return fmt.Errorf("engine: %w", err)
	}
	return nil
}

// FreeBytes is what the filesystem has left.
func (e *Engine) FreeBytes() int64 {
	free, _, err := e.fs.Statfs(e.o.Dir)
	if err != nil {
		return 0
	}
	return free
}

// unmoved is how many bytes of the rings still need room in segments.
func (e *Engine) unmoved() (bytes int64) {
	for _, l := range e.logsWhere((*Log).hasRecords) {
		l.mu.Lock()
		bytes += l.unmoved
		l.mu.Unlock()
	}
	return bytes
}

const (
	// inodesMin is how many inodes must be free before a disk that has refused a write is used again.
	inodesMin = 16
	// trialPause is the time between two trials of such a disk.
	trialPause = time.Second
)

func (e *Engine) lacksInodes() bool {
	free, known := disk.FreeInodes(e.o.FS, e.o.Dir)
	return known && free < inodesMin
}

// takesWrites reports whether a disk with free bytes takes writes. One that has refused a write may lack inodes or quota instead, and
// must first pass a trial.
func (e *Engine) takesWrites() bool {
	if !e.refused.Load() || e.o.manual { // a simulated disk refuses only for lack of bytes
		return true
	}
	if now := e.now(); now.Sub(e.triedAt).Abs() >= trialPause && !e.lacksInodes() {
		e.triedAt = now
		e.refused.Store(disk.NoSpace(e.tryWrite()))
	}
	return !e.refused.Load()
}

// tryWrite reserves the space of one segment write in a new file, and deletes that.
func (e *Engine) tryWrite() error {
	path := e.o.path(format.SpareName + disk.TempSuffix)
	f, err := e.fs.OpenFile(path, os.O_WRONLY|os.O_CREATE, disk.FilePerm)
	if err != nil {
		return err
	}
	return errors.Join(e.fs.Remove(path), f.Fallocate(0, chunkBytesMax, false), f.Close())
}

// handleDiskFull handles a write for which the filesystem had no space. Others may have filled the disk to the last byte, and records
// must reach their segments before they can be deleted. So it makes room by deleting a WAL file that is not needed now.
func (s *Shard) handleDiskFull(err error) {
	s.e.refused.Store(true)
	switch {
	case s.e.room.Swap(roomForNone) == roomForNone:
	case s.e.lacksInodes():
		s.e.o.Warn("the disk of %s has no free inodes: producers and consumer groups are refused until files are deleted; see df -i: %v", s.e.o.Dir, err)
	default:
		s.e.o.Warn("the disk of %s is full: producers and consumer groups are refused until space is freed: %v", s.e.o.Dir, err)
	}
	s.mu.Lock()
	w := s.wal.TakeUnneeded(s.pledged())
	s.mu.Unlock()
	if w != nil {
		s.walFolder.Delete(w)
	}
}
