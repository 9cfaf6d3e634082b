package engine

import (
	"errors"
	"os"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
)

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
