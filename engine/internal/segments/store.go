package segments

import (
	"errors"
	"io/fs"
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
	Memory          *ReadMemory // nil: each kept batch is a range of its file
	Gate            *gate.Gate  // of the directory's device; may be nil
	Heals           bool        // see lost_files.go

	OpenDirect  func(path string, flag int) (disk.File, error)
	SyncDir     func(dir string) error
	CheckLinked func(disk.File) error // fails if another program has deleted the file
	Now         func() time.Time
	Warn        func(format string, args ...any)
	OnWindow    func(window.ID)
}

// Store is what the Lists of a data directory share.
type Store struct {
	o       Options
	files   *fileCache
	indexes *indexCache
	watched *watchedPages

	segmentPages, keptPages *pageQueue
	recent                  recentSegments

	foldersMu    sync.Mutex  // one flush of Options.Dir at a time
	foldersDirty atomic.Bool // Options.Dir has a new folder that is not flushed
}

// NewStore returns a Store without Lists.
func NewStore(o Options) *Store {
	s := &Store{o: o, files: newFileCache(o.FS, o.OpenDirect, o.OpenFilesMax), indexes: newIndexCache(), watched: &watchedPages{blocks: map[blockKey]*watchedBlock{}}}
	s.segmentPages, s.keptPages = newPageQueue(s.loadSegmentPage, o.Now, unclaimedMax), newPageQueue(loadKeptPage, o.Now, 0)
	return s
}

// Close ends the read-ahead, and closes the descriptors that are not in use. The others are closed by their last user.
func (s *Store) Close() {
	s.segmentPages.close()
	s.keptPages.close()
	s.files.close()
	s.o.Memory.unmap(func(m *mapping) bool { return m.key.kept.store == s })
}

func isMissing(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// Passed is the time between two readings of a clock. A time that lies ahead counts as equally old, because the clock was wrong and
// has been set back.
func Passed(now, since int64) int64 { return max(now-since, since-now) }
