package checkpoint

import (
	"path/filepath"
	"sync/atomic"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/window"
)

// Options are what a File needs of its shard and its data directory. All fields must be set.
type Options struct {
	FS         disk.FS
	DataDir    string
	Meta       *format.Meta // read only; after Load only its DirectoryID
	Shard      int
	FrameBytes int // the size at which a base frame ends

	// Counters returns the values for the next frame.
	Counters func() Counters
	// FoldersLeft returns the ids of the logs that still have a folder.
	FoldersLeft func() (map[uint64]bool, error)
	// WALBeginsAfter reports whether the shard has written commits above lsn, and its WAL no longer goes back to lsn.
	WALBeginsAfter func(lsn uint64) (bool, error)

	// DiskFull reports whether no more than ReserveBytes are free.
	DiskFull     func() bool
	ReserveBytes func() int64
	// BorrowSpare calls a function that leads to free space, and may repeat it with more room.
	BorrowSpare func(func() error) error
	// SyncDir makes the names in a folder durable.
	SyncDir func(dir string) error
	// CheckLinked returns an error if an open file has been deleted.
	CheckLinked func(disk.File) error

	Now      func() time.Time
	Warn     func(format string, args ...any)
	OnWindow func(window.ID)
	OnLoad   func(bytes int64) // gets the size of the file that Load has read
	Written  *atomic.Uint64    // counts the bytes of appended frames, in both files
}

// Counters are the numbers that a shard has given out. Each frame stores them, so that no later process repeats one.
type Counters struct{ NextLogID, DurableLSN, Generation uint64 }

func (o *Options) dir() string { return filepath.Join(o.DataDir, format.ShardDir(o.Shard)) }

func (o *Options) path(name string) string { return filepath.Join(o.dir(), name) }
