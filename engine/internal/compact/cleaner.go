package compact

import (
	"errors"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/index"
	"millrace/engine/internal/segments"
)

const (
	// retryPause is how long a log is left alone after its compaction has failed.
	retryPause = 5 * time.Minute
	// warnPause is the least time between two warnings that a log keeps records that are due for removal.
	warnPause = time.Hour
	// FlushWait is how long a log is left alone if a checkpoint is about to flush its segments.
	FlushWait = 500 * time.Millisecond
)

// Log is what compaction needs of a log.
type Log interface {
	Segments() *segments.List
	State() *State
	Config() Config
	// SealAged seals an active segment that is old enough to be cleaned.
	SealAged(now time.Time) error
	// StableEnd is the last stable offset.
	StableEnd() int64
	// Room is the size that a new file of the log may have.
	Room() int64

	// The other methods are called with the write lock of the List.

	// RingStart is the offset from which on readers may get batches from memory.
	RingStart() int64
	// Settle makes the List's transaction markers below the high watermark final.
	Settle()
	// AskForCheckpoint asks for a checkpoint that covers the log.
	AskForCheckpoint()
	// Replaced is called when the batches below next have changed. removed selects the transactions whose abort markers are gone, and
	// is nil if there are none.
	Replaced(next int64, removed func(index.AbortedTxn) bool)
}

// State is the state of a log's compaction. Its zero value is that of a log that was never cleaned.
type State struct {
	// Guarded by Cleaner.mu.
	busy     bool // a Worker cleans the log
	recalled bool // upTo was read from the log's files
	upTo     Point
	retryAt  time.Time
	wait     roomWait
	warnAt   time.Time // see job.warn

	hold   atomic.Int64 // NoHold less the offset of Hold
	copied atomic.Bool  // see HoldAll
	pauses atomic.Int32 // see Pause
}

// Pause makes every job fail that is about to replace segments, until resume is called. Pauses may overlap.
func (s *State) Pause() (resume func()) {
	s.pauses.Add(1)
	return func() { s.pauses.Add(-1) }
}

// Paused reports whether some Pause lasts.
func (s *State) Paused() bool { return s.pauses.Load() > 0 }

// Point is the offset up to which a log has been cleaned. It holds as long as the segment that ended there is part
// of the log and has not been cut. After a restart it comes from the index of the newest segment that compaction wrote;
// later segments, which lost nothing then, count as dirty once more.
type Point struct {
	Offset     int64
	generation uint64
	trace      int64 // base offset of a trace of removed deletions below Offset; 0 if none is known
}

var (
	errStopped  = errors.New("engine: compaction was stopped")
	errConflict = errors.New("engine: the log changed under compaction")
	errEarly    = errors.New("engine: the segments to clean are not flushed yet")
	errRoom     = errors.New("engine: too little free space for compaction")
)

// Cleaner is what the Workers of a data directory share. It is safe for concurrent use.
type Cleaner struct {
	o       Options
	backlog backlog

	mu    sync.Mutex
	paid  time.Time // until then the bytes so far use up Limits.BytesPerSecond
	soon  bool      // a log waits only for a checkpoint, which flushes its newest segments or frees its old files
	queue []Log     // the rest of those that the last search has found due
}

// New returns a Cleaner.
func New(o Options) *Cleaner {
	return &Cleaner{o: o, backlog: backlog{logs: make(map[*State]backlogEntry)}}
}

// CleanUpTo returns how far a log has been cleaned.
func (c *Cleaner) CleanUpTo(s *State) Point {
	c.mu.Lock()
	defer c.mu.Unlock()
	return s.upTo
}

// IsSoon reports, once, that a log may be cleaned after FlushWait, before the backoff is over.
func (c *Cleaner) IsSoon() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	soon := c.soon
	c.soon = false
	return soon
}

// Worker cleans one log after the other. It is not safe for concurrent use.
type Worker struct {
	*Cleaner
	sleep    func(time.Duration) // nil: it never rests
	bytes    int                 // read and written since the last rest
	rested   time.Time           // end of the last rest
	searched bool
	buf      []byte // of the segment builder; nil until one is needed
}

// NewWorker returns a Worker that rests with sleep now and then, or never if sleep is nil.
func (c *Cleaner) NewWorker(sleep func(time.Duration)) *Worker {
	return &Worker{Cleaner: c, sleep: sleep}
}

// Step cleans the next log of those that are due. It returns false if a new search finds none.
func (w *Worker) Step() bool {
	if w.o.Stopped() {
		return false
	}
	j := w.next()
	if j == nil {
		if w.searched && w.sleep != nil {
			// Logs that become due one after the other share a search, and a checkpoint has time to flush what the last one has sealed.
			w.sleep(min(FlushWait, w.o.Limits().Backoff))
		}
		w.searched = true
		w.search()
		j = w.next()
	}
	if j == nil {
		return false
	}
	w.rested = w.o.Now()
	wait := w.clean(j)
	w.mu.Lock()
	defer w.mu.Unlock()
	j.state.busy, j.state.retryAt = false, w.o.Now().Add(wait)
	return true
}

// clean runs a job and handles its error. It returns how long to leave the log alone.
func (w *Worker) clean(j *job) time.Duration {
	err := j.run()
	if err == nil {
		w.backlog.remove(j.state)
	} else {
		w.backlog.failed(j.state, errors.Is(err, errRoom) && !j.replaced || disk.NoSpace(err))
	}
	var damage *format.CorruptionError
	switch {
	case err == nil, errors.Is(err, errStopped):
		return 0
	case errors.Is(err, errEarly), errors.Is(err, errRoom) && j.replaced:
		w.mu.Lock()
		defer w.mu.Unlock()
		w.soon = true
		return FlushWait
	case errors.Is(err, errConflict), errors.Is(err, fs.ErrNotExist):
		// The log was truncated or dropped, or retention deleted segments. The next pass plans with what is there then.
		return w.o.Limits().Backoff
	case errors.Is(err, errRoom):
		w.o.Warn("compaction of %s waits for disk space: %v", j.list, err)
		return FlushWait // State.wait has the rest
	case disk.NoSpace(err):
		w.o.Warn("compaction of %s waits for disk space: %v", j.list, err)
	case errors.As(err, &damage):
		w.o.Warn("compaction of %s stopped at damage: %v", j.list, err)
	case errors.Is(err, format.ErrScan):
		w.o.Warn("compaction of %s: %v", j.list, err)
	default:
		w.o.Fail(err)
	}
	return retryPause
}
