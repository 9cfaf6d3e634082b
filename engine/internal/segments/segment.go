package segments

import (
	"path/filepath"
	"sync"
	"sync/atomic"

	"millrace/engine/batch"
	"millrace/engine/format"
)

// Segment is one file of a log: batches in Kafka's format, or stubs for those in kept files, from base on, padded to whole blocks.
//
//	active: written blocks in the file | partial block in memory (List.tail)
//	sealed: immutable; its logical size is metadata, the rest of the last block is padding
//
// Invariant: no written block is rewritten and no file is cut. Truncation seals the segment at the cut, and compaction
// writes a new file under a new generation.
type Segment struct {
	list       *List
	base       int64
	generation uint64

	// Guarded by List.mu.
	size    int64 // logical bytes of the file, the tail block included
	kept    format.KeptRange
	pins    *Pins // nil if it never had a stub
	next    int64 // offset after the last batch
	sealed  bool
	maxTime int64                // largest batch timestamp, -1 for none
	maxBase int64                // base offset of the batch that has it
	created int64                // when the first batch came, unix milliseconds
	index   *format.SegmentIndex // nil for a sealed segment whose index is not in memory
	indexed int64                // position of the newest index entry, -1 before the first
	gone    bool                 // no longer part of the log
	cut     bool                 // a truncation of this process has shortened it

	unstamped int64 // when the newest batch without a timestamp came, unix milliseconds; 0 for none. Guarded by List.mu

	verified *verifiedRanges // nil if no read has verified any; guarded by List.mu

	// Guarded by the write lock.
	hasFile    bool // the file has been created
	dirDirty   bool // its name is not flushed
	unsynced   bool // blocks written since the last fdatasync
	indexDirty bool // sealed, and the index file is not written
	unlocked   bool // no process that was killed still writes to the file

	// Of in-place records that recovery has read. They do not change afterwards.
	filled  int64  // the file's blocks up to here may be needed by them: only the same bytes may be written there
	lastSeq uint64 // the newest one that needs the file

	incomplete bool // a file was missing or too short; set only by recovery

	salvaged atomic.Bool // it may have a salvage file

	users   atomic.Int32 // Readers, and spans that are ranges of kept files
	loading sync.Mutex   // one loader of a sealed segment's index
}

// Info is the state of a segment at one moment.
type Info struct {
	*Segment
	Base, Next int64 // it has the offsets [Base, Next)
	Generation uint64
	Bytes      int64 // of its batches, wherever they lie. Every limit and every reported size counts these
	Length     int64 // of its own file, with the tail block
	Kept       format.KeptRange
	Pins       *Pins // nil if it never had a stub
	MaxTime    int64 // largest batch timestamp, -1 for none
	Created    int64 // when its first batch came, unix milliseconds
	Unstamped  int64 // when its newest batch without a timestamp came, unix milliseconds; 0 for none
	Sealed     bool
	Gone       bool // it is no longer part of the log
}

// Newest returns the time of the segment's newest record, from which retention and min.compaction.lag.ms count. The time of a record
// without a timestamp is its arrival. Kafka uses the time of the last write only if the whole segment has no timestamp.
func (g *Info) Newest() int64 {
	if g.MaxTime < 0 && g.Unstamped == 0 {
		return g.Created // compaction has left no record
	}
	return max(g.MaxTime, g.Unstamped)
}

// Info returns the present state of the segment.
func (g *Segment) Info() Info {
	g.list.mu.Lock()
	defer g.list.mu.Unlock()
	return g.info()
}

func (g *Segment) info() Info {
	return Info{
		Segment: g, Base: g.base, Next: g.next, Generation: g.generation, Bytes: g.bytes(), Length: g.size, Kept: g.kept, Pins: g.pins,
		MaxTime: g.maxTime, Created: g.created, Unstamped: g.unstamped, Sealed: g.sealed, Gone: g.gone,
	}
}

// LogID is the id of the segment's log.
func (g *Segment) LogID() uint64 { return g.list.id }

// Name is the name of the segment's file.
func (g *Segment) Name() string { return format.SegmentFile(g.base, g.generation, "log") }

// Path is the path of the segment's file.
func (g *Segment) Path() string { return filepath.Join(g.list.dir, g.Name()) }

// Flushed reports whether the file and its name are durable as they are. The write lock must be held.
func (g *Segment) Flushed() bool { return g.hasFile && !g.unsynced && !g.dirDirty }

func (g *Segment) indexPath() string {
	return filepath.Join(g.list.dir, format.SegmentFile(g.base, g.generation, "index"))
}

// bytes is Info.Bytes. List.mu or the write lock must be held.
func (g *Segment) bytes() int64 { return g.kept.RecordBytes(g.size) }

// addToIndex adds a batch to the sparse indexes. List.mu must be held if readers see the segment.
func (g *Segment) addToIndex(h *batch.Header, pos, interval int64) {
	if h.NumRecords > 0 && h.MaxTimestamp > g.maxTime {
		g.maxTime, g.maxBase = h.MaxTimestamp, h.BaseOffset
	}
	if g.indexed >= 0 && pos-g.indexed < g.kept.IndexInterval(interval, g.index) {
		return
	}
	g.indexed = pos
	g.index.Add(h.BaseOffset, pos, g.maxTime, g.maxBase)
}
