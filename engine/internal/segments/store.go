package segments

import (
	"errors"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/disk"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/window"
)

// Options are what a Store needs of its data directory.
type Options struct {
	FS              disk.FS
	Dir             string // has the folder of each log
	FirstGeneration uint64 // no file of an earlier process has this generation or a higher one
	OpenFilesMax    int
	SyncWorkers     int // files that a Flush flushes at a time
	Eraser          *disk.Eraser
	Memory          *ReadMemory // into which kept files are read
	Gate            *gate.Gate  // of the directory's device; may be nil
	Heals           bool        // see lost_files.go

	OpenDirect   func(path string, flag int) (disk.File, error)
	NewReadQueue func(depth int) (*disk.ReadQueue, error) // nil in a simulation, whose reads start no goroutine
	SyncDir      func(dir string) error
	CheckLinked  func(disk.File) error // fails if another program has deleted the file
	Now          func() time.Time
	Warn         func(format string, args ...any)
	OnWindow     func(window.ID)
}

// Store is what the Lists of a data directory share.
type Store struct {
	o       Options
	files   *fileCache
	indexes *indexCache
	watched *watchedPages

	segmentPages    *pageQueue
	recent          recentSegments
	fetches, copies loader // of kept files, for clients and for background work

	foldersMu    sync.Mutex  // one flush of Options.Dir at a time
	foldersDirty atomic.Bool // Options.Dir has a new folder that is not flushed
}

// NewStore returns a Store without Lists.
func NewStore(o Options) *Store {
	s := &Store{o: o, files: newFileCache(o.FS, o.OpenDirect, o.OpenFilesMax), indexes: newIndexCache(), watched: &watchedPages{blocks: map[blockKey]*watchedBlock{}}}
	s.segmentPages = newPageQueue(s.loadSegmentPage, o.Now)
	s.fetches.store, s.fetches.lane, s.fetches.refusal = s, o.Gate.Lane(gate.Fetch), newRefusal()
	s.copies.store, s.copies.lane, s.copies.refusal = s, o.Gate.Lane(gate.Copy), newRefusal()
	return s
}

// Refuse makes the clients' reads of kept files fail with an error, also those that wait, until it is called with nil. Only the extents
// that the device has already then hold their part of the ReadMemory. Background work goes on waiting. Refuse does not block.
func (s *Store) Refuse(why error) { s.fetches.refuse(why) }

// Close ends the read-ahead, and closes the descriptors that are not in use. The others are closed by their last user.
func (s *Store) Close() {
	s.segmentPages.close()
	s.fetches.close()
	s.copies.close()
	s.files.close()
	s.o.Memory.free(func(b *slab) bool {
		return len(b.extents) == 0 || slices.ContainsFunc(b.extents, func(x *extent) bool { return x.file.kept.store == s })
	})
}

func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// Passed is the time between two readings of a clock. A time that lies ahead counts as equally old, because the clock was wrong and
// has been set back.
func Passed(now, since int64) int64 { return max(now-since, since-now) }
