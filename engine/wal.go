package engine

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"sync/atomic"

	"millrace/engine/disabledrules"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/window"
)

// walFiles is the files of a shard's WAL. Shard.mu guards it.
type walFiles struct {
	cur        *walFile   // its pos is written by the driver only
	full       []*walFile // oldest first; in use until a checkpoint covers them
	free       []*walFile
	damaged    []*walFile // never reused
	generation uint64     // of cur; grows with each file that is begun
	plain      bool       // the next commit begins a file if the current one is newer; see lastMark

	number int // of the newest file; checkpointer and recovery only, without the lock
}

// walFile is one file of a shard's WAL. All blocks of a recycled one are written when it is made and overwritten from then
// on, so that a commit never allocates. A kept one is written once.
type walFile struct {
	f    disk.File
	name string // base name
	size int64
	kept *keptFile // nil for a recycled file

	// The current use. The driver owns these fields; Shard.mu guards lastLSN and the lists of files.
	generation uint64
	firstLSN   uint64
	lastLSN    uint64
	salt       [format.SaltBytes]byte
	pos        int64       // where the next commit goes
	newer      atomic.Bool // it has commits that version 0.1.0 refuses
	fresh      bool        // its header has not been submitted yet
	begun      int64       // unix nanoseconds
	keepable   int64       // bytes of batches that may stay in a kept file
	declined   int64       // bytes of batches that could have, on demand
	ending     bool        // it should not wait until it is full
	earlier    remains     // what it had when this use began
	replace    bool        // the filesystem does not overwrite it in place
	header     []byte
	damaged    bool // recovery found damage in it: kept, never reused
	named      bool // its name marks it as damaged
	held       bool // it has a second name for log repair: deleted, not reused
	cut        bool // recovery found no header in its last block
}

// end is where commits must stop: the last block repeats the file header.
func (w *walFile) end() int64 { return w.size - format.BlockSize }

// usable is how many of the bytes between from and end admission may count on. The end of a file may stay empty because
// the next commit does not fit.
func (s *Shard) usable(from, end int64) int64 {
	return max(0, end-from-int64(s.ring.SlabBytes()-format.BlockSize))
}

// isSmall reports that a free file may not hold a whole commit: it was made when commits were smaller.
func (s *Shard) isSmall(w *walFile) bool {
	return s.usable(format.BlockSize, w.end()) < int64(s.ring.SlabBytes())
}

// recycled counts the files that are not kept, and their bytes.
func (f *walFiles) recycled() (n int, bytes int64) {
	for _, list := range [][]*walFile{f.full, f.free, {f.cur}} {
		for _, w := range list {
			if w != nil && w.kept == nil {
				n++
				bytes += w.size
			}
		}
	}
	return n, bytes
}

// deleteFiles deletes WAL files that are in no list.
func (s *Shard) deleteFiles(files []*walFile) {
	for _, w := range files {
		if err := errors.Join(s.e.fs.Remove(s.walPath(w.name)), w.f.Close()); err != nil {
			s.e.o.Warn("delete %s: %v", s.walPath(w.name), err)
		}
	}
}

// walAdmits reports whether n more bytes of commits fit into the WAL files that are ready. For batches (isAppend) it
// does not count one free file, which is kept for the records that must always fit. Shard.mu must be held.
func (s *Shard) walAdmits(n int64, isAppend bool) bool {
	room := -s.commits.pledged - s.large.reserve
	if s.wal.cur != nil {
		room += s.usable(s.wal.cur.pos, s.wal.cur.end())
	}
	free := s.wal.free
	if isAppend {
		if len(free) == 0 {
			return false
		}
		free = free[1:]
	}
	for _, w := range free {
		room += s.usable(format.BlockSize, w.end())
	}
	return room >= n
}

// fits reports whether a commit of that size fits into the rest of the file.
func (w *walFile) fits(size int64) bool { return w.pos+size <= w.end() }

// beginFile makes a kept or a free file the current one. Shard.mu must be held.
func (s *Shard) beginFile(firstLSN uint64) bool {
	now := s.e.now().UnixNano()
	w := s.kept.take(now)
	if w == nil {
		if len(s.wal.free) == 0 {
			return false
		}
		w = s.wal.free[0]
		s.wal.free = append(s.wal.free[:0], s.wal.free[1:]...)
	}
	last := s.wal.cur
	if s.wal.cur = w; last != nil {
		last.lastLSN = firstLSN - 1
		s.wal.full = append(s.wal.full, last)
		s.kept.left(last)
	}
	w.earlier = w.remains()
	w.begun, w.keepable, w.declined, w.ending = now, 0, 0, false
	s.wal.generation++
	w.generation = s.wal.generation
	w.firstLSN = firstLSN
	w.lastLSN = 0
	w.pos = format.BlockSize
	w.fresh = true
	w.newer.Store(false)
	s.e.o.salt(w.salt[:])
	if disabledrules.IgnoreSalt {
		clear(w.salt[:])
	}
	h := format.WALFileHeader{
		Features:    format.KnownFeatures,
		DirectoryID: s.e.meta.DirectoryID,
		Shard:       uint32(s.id),
		Generation:  w.generation,
		FirstLSN:    firstLSN,
		Salt:        w.salt,
	}
	if w.header == nil {
		w.header = disk.AlignedAlloc(format.BlockSize)
	}
	h.Put(w.header)
	return true
}

func randomBytes(b []byte) {
	if _, err := rand.Read(b); err != nil {
		panic(fmt.Sprintf("BUG: no random bytes: %v", err))
	}
}

// createWALFile makes a file of the given size with every block written, durable under its name. It blocks on the device.
func (s *Shard) createWALFile(size int64) (*walFile, error) {
	s.e.o.onWindow(window.WALCreate)
	defer s.e.o.onWindow(window.Idle)
	s.wal.number++
	name := format.WALFile(s.wal.number)
	path := s.walPath(name)
	temp := path + format.WALTempSuffix
	f, err := s.e.openDirect(temp, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, err
	}
	disk.OverwriteInPlace(f)
	if err = s.fillZeros(f, size); err == nil {
		err = s.e.fs.Rename(temp, path)
	}
	if err != nil {
		_ = f.Close()
		_ = s.e.fs.Remove(temp) // the next try has another name
		return nil, fmt.Errorf("create WAL file: %w", err)
	}
	if err = s.e.syncDir(s.walDir); err == nil {
		err = f.TryLock()
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	return &walFile{f: f, name: name, size: size}, nil
}
