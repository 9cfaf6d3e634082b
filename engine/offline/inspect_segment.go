package offline

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
)

// inspectedSegment reads the batches of a segment: its file and, for an active segment, the tail block in the checkpoint.
type inspectedSegment struct {
	name string
	path string
	e    *format.SegmentEntry
	f    disk.File
	file int64 // valid bytes of the file
	tail []byte

	seed   format.StubSeed
	follow func(*format.Item) ([]byte, error) // nil if the segment has no stubs
}

// openSegmentFile opens a segment of a log. If the file is missing, the error
// wraps fs.ErrNotExist, and the segment reads as zeros.
func (x *inspector) openSegmentFile(shard int, log *format.LogEntry, e *format.SegmentEntry) (*inspectedSegment, error) {
	s := &inspectedSegment{name: e.FileName("log"), e: e, file: e.Size, seed: format.NewStubSeed(x.meta.DirectoryID, log.LogID)}
	s.path = x.path(format.LogsName, format.LogDir(log.Topic, log.Partition, log.LogID), s.name)
	if !e.Sealed {
		s.file, s.tail = log.Written, log.Tail
	}
	if e.Kept.First != 0 {
		s.follow = func(item *format.Item) ([]byte, error) { return x.follow(shard, item) }
	}
	if !e.HasFile {
		return s, nil
	}
	f, err := x.fs.OpenFile(s.path, os.O_RDONLY, 0)
	if err != nil {
		return s, err
	}
	s.f = f
	return s, nil
}

func (s *inspectedSegment) close() {
	if s.f != nil {
		_ = s.f.Close()
	}
}

// inspectedBatch is one batch of a segment. The bytes are valid until the next one.
type inspectedBatch struct {
	pos, end int64 // of the batch or its stub
	kept     format.KeptPlace
	raw      []byte
	h        batch.Header
}

// walk visits the batches in order and verifies their checksums. It ends with a *format.CorruptionError at the first damaged one.
func (s *inspectedSegment) walk(visit func(inspectedBatch) error) error {
	return s.walkOn(s.scanner(), visit)
}

func (s *inspectedSegment) scanner() *format.BatchScanner {
	scan := new(format.BatchScanner)
	scan.Reset(s.path, format.NewLenientReader(s.f, s.file, s.tail), s.e.Base, s.e.Next, s.e.Size)
	scan.Seed, scan.Follow = s.seed, s.follow
	return scan
}

// walkOn is walk from the position of scan.
func (s *inspectedSegment) walkOn(scan *format.BatchScanner, visit func(inspectedBatch) error) error {
	for {
		pos := scan.Pos
		b, h, err := scan.Scan()
		if err == io.EOF { // a wrapped one is a file that is too short, not the end
			return nil
		}
		if err != nil {
			return err
		}
		if err := visit(inspectedBatch{pos: pos, end: scan.Pos, kept: scan.Kept, raw: b, h: h}); err != nil {
			return err
		}
	}
}

// batchPlace is a batch's entry in a correct index.
type batchPlace struct {
	pos, base        int64
	newest           int64 // largest timestamp up to here
	newestWithRecord int64 // the same, without batches that compaction has emptied
}

// indexProblem compares an index with the batches of its segment. It returns "" if they agree. It ignores entries at or
// above next, which are from before a truncation.
func indexProblem(x *format.SegmentIndex, places []batchPlace, next int64) string {
	i := 0
	for n := range x.Offsets.Len() {
		offset, pos := x.Offsets.Entry(n)
		if offset >= next {
			break
		}
		for i < len(places) && places[i].pos < pos {
			i++
		}
		if i == len(places) || places[i].pos != pos || places[i].base != offset {
			return fmt.Sprintf("offset entry %d (offset %d at byte %d) is not where a batch begins", n, offset, pos)
		}
	}
	for n := range x.Times.Len() {
		t, offset := x.Times.Entry(n)
		if offset >= next {
			break
		}
		at, found := slices.BinarySearchFunc(places, offset, func(p batchPlace, o int64) int {
			switch {
			case p.base < o:
				return -1
			case p.base > o:
				return 1
			}
			return 0
		})
		if !found {
			return fmt.Sprintf("time entry %d names offset %d, where no batch begins", n, offset)
		}
		if t > places[at].newest || t < places[at].newestWithRecord {
			return fmt.Sprintf("time entry %d says %d up to offset %d, the batches say %d", n, t, offset, places[at].newest)
		}
	}
	return ""
}

// readIndexFile reads the index of a sealed segment. It returns nil and no error if there is none.
func (x *inspector) readIndexFile(dir string, e *format.SegmentEntry) (*format.SegmentIndex, error) {
	data, err := disk.ReadFile(x.fs, x.path(format.LogsName, dir, e.FileName("index")), format.IndexBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // it can be made again
	}
	if err != nil {
		return nil, err
	}
	return format.DecodeIndexFile(data, e.Base, e.Generation)
}

// minTime is smaller than every timestamp.
const minTime = math.MinInt64
