package compact

import (
	"math"
	"time"
)

// Options are what a Cleaner needs of its data directory.
type Options struct {
	Logs   func() []Log  // those that may be cleaned now
	Limits func() Limits // is asked before each use
	// Cleanable reports whether Logs would still return a log. It may be nil if that never changes.
	Cleanable func(Log) bool
	// LastRoom is how many bytes beyond Log.Room a new file may take if it frees several times its size. It may be nil.
	LastRoom func(Log) int64
	// BatchBytes is the size of the largest batch that replicas of all versions take.
	BatchBytes int

	Now     func() time.Time
	Stopped func() bool // a job should end now
	Warn    func(format string, args ...any)
	Fail    func(error) // a write or flush of the directory has failed
}

// Limits bound what compaction may use of the machine. They are Kafka's log.cleaner settings.
type Limits struct {
	Threads        int           // logs that are cleaned at a time
	DedupeBytes    int64         // memory for keys, over all threads: a pass holds a key for 18 to 19 bytes of it
	BytesPerSecond float64       // read and written, over all threads
	Backoff        time.Duration // between two searches for logs to clean
}

// DefaultLimits returns Kafka's defaults.
func DefaultLimits() Limits {
	return Limits{Threads: 1, DedupeBytes: 128 << 20, BytesPerSecond: math.MaxFloat64, Backoff: 15 * time.Second}
}

// Config is the settings of a topic that compaction follows.
type Config struct {
	SegmentBytes           int64
	DeleteRetentionMillis  int64
	MinCompactionLagMillis int64
	MaxCompactionLagMillis int64
	MinCleanableRatio      float64
	// HorizonGraceMillis keeps tombstones and markers beyond their delete horizon.
	HorizonGraceMillis int64
}
