package offline

import (
	"cmp"
	"fmt"
	"slices"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
)

// Problem is one violation of docs/internals/storage-format.md, or (as a note) something that a crash leaves and that
// the next opening cleans up.
type Problem struct {
	File   string `json:"file"`          // below the data directory
	Pos    int64  `json:"pos"`           // byte, -1 for the file as a whole
	Log    string `json:"log,omitempty"` // topic-partition, when it is about one log
	Reason string `json:"reason"`
}

func (p Problem) String() string {
	s := p.File
	if p.Pos >= 0 {
		s += fmt.Sprintf(" at byte %d", p.Pos)
	}
	if p.Log != "" {
		s += " (" + p.Log + ")"
	}
	return s + ": " + p.Reason
}

// CheckedLog is the provable part of one log.
type CheckedLog struct {
	LogID     uint64   `json:"log_id"`
	Topic     string   `json:"topic"`
	TopicID   [16]byte `json:"-"`
	Partition int32    `json:"partition"`
	Shard     int      `json:"shard"`
	Start     int64    `json:"start"`
	End       int64    `json:"end"` // the log has everything in [Start, End) except Lost
	// LocalStart is set if a tiered log has the records below it only in the object store.
	LocalStart int64 `json:"local_start,omitempty"`
	// LostTo > End: the offsets [End, LostTo) existed and are lost, or do not provably follow. More may be lost.
	LostTo     int64         `json:"lost_to"`
	Lost       []OffsetRange `json:"lost,omitempty"`       // parts of [Start, End) that are damaged in the log's segments
	Quarantine string        `json:"quarantine,omitempty"` // why the log is, or will be, out of service

	// Hole is the first range of offsets that no batch covers, and Epoch the newest leader epoch. Only the metadata can judge them.
	Hole  OffsetRange `json:"-"`
	Epoch int32       `json:"-"`
}

// OffsetRange are the offsets in [From, To). Not all of them need to have records, because compaction removes some.
type OffsetRange struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func (r OffsetRange) String() string {
	if r.To == r.From+1 {
		return fmt.Sprintf("offset %d (1 record)", r.From)
	}
	return fmt.Sprintf("offsets %d to %d (at most %d records)", r.From, r.To-1, r.To-r.From)
}

// Name is topic-partition.
func (l *CheckedLog) Name() string { return fmt.Sprintf("%s-%d", l.Topic, l.Partition) }

// Damaged reports whether repair would have to remove records from the log or to bring it back to service.
func (l *CheckedLog) Damaged() bool { return l.Quarantine != "" || l.LostTo > l.End || len(l.Lost) > 0 }

// CheckReport is the result of Check.
type CheckReport struct {
	Problems []Problem    `json:"problems"`
	Notes    []Problem    `json:"notes"`
	Logs     []CheckedLog `json:"logs"`
	// Discards says that a note names records at the end of a WAL that may be unfinished or damaged.
	Discards bool `json:"discards,omitempty"`

	Shards   int   `json:"shards"`
	WALFiles int   `json:"wal_files"`
	Commits  int   `json:"commits"`
	Records  int   `json:"records"`
	Segments int   `json:"segments"`
	Batches  int   `json:"batches"`
	Bytes    int64 `json:"bytes"` // read
}

// Check reads everything in a data directory that no process has open, and compares it with docs/internals/storage-format.md. It
// writes nothing. An error means that the directory could not be read; damage is in the report.
func Check(fsys disk.FS, dir string) (*CheckReport, error) { return CheckWithProgress(fsys, dir, nil) }

// CheckWithProgress is Check for a caller that shows the progress.
func CheckWithProgress(fsys disk.FS, dir string, progress Progress) (*CheckReport, error) {
	x, err := inspect(fsys, dir)
	if err != nil {
		return nil, err
	}
	defer x.close()
	x.progress.report = progress
	c, err := x.check()
	if err != nil {
		return nil, err
	}
	return c.report, nil
}

// checker verifies a directory.
type checker struct {
	x      *inspector
	report *CheckReport
	logs   map[uint64]*checkedState
	gone   map[uint64]uint64   // dropped logs: number of their newest record
	nextID uint64              // highest log id that was given out
	strays bool                // unknown files are strays, because nothing that could have named them is damaged
	unread map[uint64]*remains // logs whose Create record is lost
	bad    *badFiles

	kept          map[int][]uint64              // numbers of the kept files, by shard
	keptLosses    map[[2]string]*keptLoss       // by file and reason
	keptIntact    map[*format.SegmentEntry]bool // segments whose kept batches are verified
	inPlace       *inPlace
	incarnation   uint64 // newest incarnation of all segments
	pending       int    // records that are only in the WAL
	walGeneration map[string]uint64
	floors, ends  map[int]uint64 // by shard: the highest LSN that is known to be flushed, and the one behind the WAL
	ofSegments    [2]int         // the range of report.Problems that is about segments
}

// badFiles are the files that prevent an opening or a clean check. Repair sets them aside.
type badFiles struct {
	unusable    map[string]bool              // meta, its copy, and WAL files with which the directory does not open
	wal         map[string]uint64            // WAL files with damage, with their generations
	links       map[string]int               // links to missing or foreign WAL folders, with their shards
	foreign     map[string]bool              // files and folders that do not belong to a data directory
	index       map[string]bool              // index files that can be rebuilt
	strays      map[string]bool              // segment, index and kept files that no checkpoint names
	logs        []LostRange                  // logs of which only the folders are left
	checkpoints map[int]*inspectedCheckpoint // by shard: those with damage or that cannot be read to the end
}

// checkedState is one log, first as of the checkpoint, then as of the end of the WAL.
type checkedState struct {
	CheckedLog
	dir       string
	entry     *format.LogEntry // nil: no checkpoint has the log yet
	seq       uint64           // nil: no checkpoint has the log yet
	epochs    epochCache
	suspect   string
	suspectAt Problem
	run       uint64 // of LocalStart
	dropped   bool
	reset     bool // since the checkpoint: none of the checkpoint's segments counts

	walked    int64        // offset behind the last batch that the check has read in its segments
	lastBatch batch.Header // the last of those batches that has records
	// afterDamage has the first batch with records behind each damage. inDamage is set until that batch is read.
	afterDamage []batch.Header
	inDamage    bool

	truncated   bool  // since the checkpoint
	truncatedTo int64 // smallest end of these truncations
	damaged     []damagedSegment
	salvage     []salvaged // copies of damaged batches, in order; set by a repair
}

// noteHole notes that a batch at offset base follows one that ends at end.
func (st *checkedState) noteHole(end, base int64) {
	if end = max(end, st.first()); end < base && (st.Hole.To <= st.first() || end < st.Hole.From) {
		st.Hole = OffsetRange{end, base}
	}
}

// damagedSegment is a damaged segment of a log's checkpoint entry, with its intact parts.
type damagedSegment struct {
	segment int
	whole   []wholeRun
}

func (x *inspector) check() (*checker, error) {
	c := &checker{
		x:             x,
		report:        &CheckReport{},
		logs:          make(map[uint64]*checkedState),
		gone:          make(map[uint64]uint64),
		unread:        make(map[uint64]*remains),
		floors:        make(map[int]uint64),
		ends:          make(map[int]uint64),
		strays:        true,
		kept:          make(map[int][]uint64),
		keptLosses:    make(map[[2]string]*keptLoss),
		walGeneration: make(map[string]uint64),
		bad: &badFiles{
			unusable: make(map[string]bool), wal: make(map[string]uint64), foreign: make(map[string]bool), index: make(map[string]bool), links: make(map[string]int),
			strays: make(map[string]bool), checkpoints: make(map[int]*inspectedCheckpoint),
		},
	}
	c.inPlace = newInPlace(c)
	ids, err := x.shardIDs()
	if err != nil {
		return nil, err
	}
	c.report.Shards = len(ids)
	c.identity()
	for _, id := range ids {
		if err := c.shard(id); err != nil {
			return nil, err
		}
	}
	c.twins()
	c.ofSegments[0] = len(c.report.Problems)
	if err := c.allSegments(); err != nil {
		return nil, err
	}
	c.ofSegments[1] = len(c.report.Problems)
	if err := c.files(ids); err != nil {
		return nil, err
	}
	for _, st := range c.sorted() {
		if !st.dropped {
			newest, _ := st.epochs.Latest()
			st.Epoch = newest.Epoch
			if st.Hole.To <= st.first() || st.Hole.To > st.End || len(st.damaged) > 0 {
				st.Hole = OffsetRange{}
			}
			c.report.Logs = append(c.report.Logs, st.CheckedLog)
		}
	}
	return c, nil
}

// sorted are the logs by id.
func (c *checker) sorted() []*checkedState {
	list := make([]*checkedState, 0, len(c.logs))
	for _, st := range c.logs {
		list = append(list, st)
	}
	slices.SortFunc(list, func(a, b *checkedState) int { return cmp.Compare(a.LogID, b.LogID) })
	return list
}

func (c *checker) problem(file string, pos int64, format string, args ...any) {
	c.report.Problems = append(c.report.Problems, Problem{File: c.x.relative(file), Pos: pos, Reason: fmt.Sprintf(format, args...)})
}

func (c *checker) note(file string, pos int64, format string, args ...any) {
	c.report.Notes = append(c.report.Notes, Problem{File: c.x.relative(file), Pos: pos, Reason: fmt.Sprintf(format, args...)})
}

// logProblem reports a problem of one log.
func (c *checker) logProblem(st *checkedState, file string, pos int64, format string, args ...any) {
	c.problem(file, pos, format, args...)
	c.report.Problems[len(c.report.Problems)-1].Log = st.Name()
}

// quarantine reports that the log's records are provable only up to here.
func (c *checker) quarantine(st *checkedState, file string, pos int64, format string, args ...any) {
	st.suspect = ""
	st.Quarantine = fmt.Sprintf(format, args...)
	c.logProblem(st, file, pos, "%s; provable up to offset %d", st.Quarantine, st.End)
}

// twins reports two logs of one partition.
func (c *checker) twins() {
	type partition struct {
		topicID [16]byte
		number  int32
	}
	seen := make(map[partition]*checkedState)
	for _, st := range c.sorted() {
		k := partition{st.TopicID, st.Partition}
		if st.dropped {
			continue
		}
		if other := seen[k]; other != nil {
			c.logProblem(st, c.x.path(format.LogsName, st.dir), -1, "log %d is of the same partition as log %d", st.LogID, other.LogID)
		}
		seen[k] = st
	}
}
