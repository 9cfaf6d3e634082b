package segments

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/window"
	"millrace/internal/testkit/must"
)

// rig is some Lists in a temporary folder. Each batch has one record.
type rig struct {
	t     *testing.T
	store *Store
	kept  *KeptFiles
	pins  Pins
	out   *Appender
	lists []*List
	want  [][][]byte // by list and offset
	files uint64     // number of kept files
}

func newRig(t *testing.T, lists int, change func(*Options)) *rig {
	dir, fsys := t.TempDir(), disk.OS()
	o := Options{
		FS: fsys, Dir: dir, OpenFilesMax: 64, SyncWorkers: 1, Eraser: disk.NewEraser(), Memory: newMemory(4*slabBytesMax, 0, nil),
		OpenDirect:   func(path string, flag int) (disk.File, error) { return fsys.OpenFile(path, flag, disk.FilePerm) },
		NewReadQueue: func(depth int) (*disk.ReadQueue, error) { return disk.NewReadQueue(disk.ModeAuto, depth) },
		SyncDir:      fsys.SyncDir,
		CheckLinked:  func(disk.File) error { return nil },
		Now:          time.Now, Warn: t.Errorf, OnWindow: func(window.ID) {},
	}
	if change != nil {
		change(&o)
	}
	r := &rig{t: t, store: NewStore(o), out: NewAppender(64<<10, 8<<10, new(Writes)), want: make([][][]byte, lists)}
	t.Cleanup(r.store.Close)
	r.pins.EndLSN.Store(math.MaxUint64)
	r.kept = r.store.NewKeptFiles(filepath.Join(dir, format.KeptFolder))
	must.OK(t, os.Mkdir(r.kept.Dir(), 0o700))
	for i := range lists {
		name := fmt.Sprint("log-", i)
		r.lists = append(r.lists, r.kept.NewList(Identity{ID: uint64(i), Name: name, Folder: name}))
	}
	return r
}

// newMemory is NewReadMemory with slabs of the usual size.
func newMemory(bytes, more int64, spare func() int64) *ReadMemory {
	m := NewReadMemory(bytes, more, spare)
	m.slabBytes = slabBytesMax
	return m
}

// next returns the next batch of a list.
func (r *rig) next(list, size int) []byte {
	offset := len(r.want[list])
	b := batch.NewBuilder(int64(offset), 0)
	b.Append(1, fmt.Append(nil, list, offset), bytes.Repeat([]byte{byte(1 + offset%255)}, size), nil)
	r.want[list] = append(r.want[list], b.Build())
	return r.want[list][offset]
}

func (r *rig) append(list int, b Batch) {
	_, _, err := r.out.Append(r.lists[list], []Batch{b}, Limits{SegmentBytes: 1 << 30, SegmentMillis: math.MaxInt64})
	must.OK(r.t, err)
}

// keep writes a kept file with batches for the lists in turn, which get stubs.
func (r *rig) keep(batches, size int) {
	r.files++
	data := make([]byte, format.BlockSize)
	for i := range batches {
		list := i % len(r.lists)
		b := r.next(list, size)
		if len(r.lists[list].segments) == 0 { // a log's first stub needs a segment before it
			r.lists[list].segments = []*Segment{r.lists[list].newSegment(0, time.Now().UnixMilli(), r.lists[list].NextGeneration())}
		}
		r.append(list, Batch{Bytes: b, Kept: format.KeptPlace{File: r.files, Pos: int64(len(data))}, Pins: &r.pins})
		data = append(data, b...)
	}
	f := must.Get(os.Create(r.kept.Path(r.files)))
	must.Get(f.Write(append(data, make([]byte, format.BlockSize)...)))
	must.OK(r.t, errors.Join(f.Sync(), f.Close()))
}

// wantBatches releases spans, which must have count batches of a list from an offset on.
func (r *rig) wantBatches(spans []Span, list int, offset int64, count int) {
	r.t.Helper()
	var got []byte
	for i := range spans {
		got = must.Get(spans[i].AppendTo(got))
	}
	ReleaseSpans(spans)
	if want := slices.Concat(r.want[list][offset:][:count]...); !bytes.Equal(got, want) {
		r.t.Fatalf("the read at %d has %d bytes that differ from the %d of %d batches", offset, len(got), len(want), count)
	}
}
