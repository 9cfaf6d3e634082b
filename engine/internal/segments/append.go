package segments

import (
	"cmp"
	"fmt"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/window"
	"millrace/internal/disabledrules"
)

// Batch is a durable batch on its way to a segment.
type Batch struct {
	Bytes []byte
	Seq   uint64 // its number among the log's records
	LSN   uint64 // of its commit
	// Arrived is when it was first appended, in Unix milliseconds. 0 stands for now.
	Arrived int64
	// Unstamped is used if it has no timestamp: a time that is not before its arrival here, in Unix milliseconds. 0 stands for now.
	Unstamped int64
	// Kept is where it lies in a kept file, and Pins belong to that file. Both are zero if it must be copied.
	Kept format.KeptPlace
	Pins *Pins
}

// Limits say when a segment ends, and which logs get stubs.
type Limits struct {
	SegmentBytes, SegmentMillis int64
	// StubsFrom is the size that one of a log's last two segments must have before a stub begins another segment.
	StubsFrom int64
}

// Appender writes at the end of Lists. One goroutine at a time uses it, and holds the write lock of the List in each call.
type Appender struct {
	// Lane is passed by its writes.
	Lane gate.Lane

	chunk  *chunk // begins with the active segment's partial block
	out    disk.PartWriter
	writes *Writes
	// prefetched takes the result of prefetch, so that the compiler keeps its loads.
	prefetched byte

	// The run that is being written.
	l         *List
	now       int64         // at its start, in Unix milliseconds
	placed    []placedBatch // not yet part of the List
	published int
	end       int64 // size of the segment after the last published batch
	seg       *Segment
	written   int64            // position of the chunk in the file
	pos       int64            // logical end of the segment
	pins      *Pins            // of the segment, with the stubs of the run
	kept      format.KeptRange // likewise
	stub      [format.StubBytes]byte
	file      *openFile
}

// placedBatch is a batch and its position in the segment.
type placedBatch struct {
	*Batch
	h   batch.Header
	pos int64
}

// NewAppender returns an Appender that writes chunkBytes at a time at most. It writes batches of directBytes or more without a copy
// if they have the same place within a sector in memory as in the file.
func NewAppender(chunkBytes, directBytes int, writes *Writes) *Appender {
	return &Appender{chunk: newChunk(chunkBytes, directBytes), writes: writes}
}

// Append writes a run of batches behind the segments of l. The first n of them are part of l afterwards, also after an error, and end is
// the length of their last segment.
func (a *Appender) Append(l *List, run []Batch, limits Limits) (n int, end int64, err error) {
	a.begin(l)
	defer a.finish()
	for i := range run {
		if i%prefetchBatches == 0 {
			a.prefetched = prefetch(run[i:min(i+prefetchBatches, len(run))])
		}
		if err := a.place(&run[i], &limits); err != nil {
			return a.published, a.end, err
		}
	}
	if err = a.flush(); err == nil {
		a.publish()
	}
	return a.published, a.end, err
}

const prefetchBatches = 16

// prefetch loads the first cache lines of batches. The batches of one log are scattered over the ring, and have left the
// CPU's caches. These loads do not depend on each other, so they wait for the memory together.
func prefetch(run []Batch) (sum byte) {
	const line, lines = 64, 6
	for i := range run {
		b := run[i].Bytes
		for at := 0; at < min(len(b), lines*line); at += line {
			sum += b[at]
		}
	}
	return sum
}

// place adds a batch or its stub to the chunk, in a new segment if the active one must end.
func (a *Appender) place(b *Batch, limits *Limits) error {
	var h batch.Header
	if err := h.Parse(b.Bytes); err != nil || h.Size() != len(b.Bytes) {
		panic(fmt.Sprintf("BUG: record %d of %s is no batch: %v", b.Seq, a.l, err))
	}
	if b.Pins != nil && !a.takesStubs(b.Pins, limits.StubsFrom) {
		b.Pins = nil
	}
	arrived := cmp.Or(b.Arrived, a.now)
	if a.seg != nil && (a.mustRoll(limits, &h, arrived) || a.leavesPins(b)) {
		if err := a.seal(); err != nil {
			return err
		}
	}
	if a.seg == nil {
		a.newSegment(h.BaseOffset, arrived)
	}
	a.placed = append(a.placed, placedBatch{Batch: b, h: h, pos: a.pos})
	if b.Pins != nil {
		return a.putStub(b)
	}
	return a.put(b.Bytes)
}

// begin prepares a run at the end of the active segment.
func (a *Appender) begin(l *List) {
	a.l, a.seg, a.published, a.now = l, l.active(), 0, l.store.o.Now().UnixMilli()
	a.rewind()
	if a.seg != nil {
		a.written, a.pos, a.pins, a.kept = l.written, a.seg.size, a.seg.pins, a.seg.kept
		a.chunk.begin(l.tail)
	}
}

// rewind prepares for an empty segment.
func (a *Appender) rewind() {
	a.written, a.pos, a.pins, a.kept = 0, 0, nil, format.KeptRange{}
	a.chunk.begin(nil)
}

// finish ends a run.
func (a *Appender) finish() {
	a.closeFile()
	clear(a.placed)
	a.placed, a.l, a.seg, a.pins = a.placed[:0], nil, nil, nil
}

func (a *Appender) closeFile() {
	if a.file != nil {
		a.file.Release()
		a.file = nil
	}
}

// mustRoll reports whether the batch begins a new segment. segment.ms counts in the time of the records, so that retention can
// delete the weeks of an import one by one. It counts in the broker's time too, so that a log with few records is compacted.
func (a *Appender) mustRoll(limits *Limits, h *batch.Header, arrived int64) bool {
	if a.pos == 0 {
		return false
	}
	if a.seg.filled > a.written {
		return true // a truncation took batches whose in-place records may be read again
	}
	first := a.firstTime()
	return a.kept.RecordBytes(a.pos)+int64(h.Size()) > limits.SegmentBytes ||
		first >= 0 && h.MaxTimestamp-first > limits.SegmentMillis ||
		max(arrived-a.seg.created, a.seg.created-a.now) >= limits.SegmentMillis || // see Passed
		h.LastOffset()-a.seg.base >= 1<<31
}

// firstTime is the newest timestamp of the active segment's first batch, -1 if its records have none.
func (a *Appender) firstTime() int64 {
	if a.seg.index.Times.Len() > 0 {
		t, _ := a.seg.index.Times.Entry(0)
		return t
	}
	if len(a.placed) > 0 {
		return a.placed[0].h.MaxTimestamp
	}
	return -1
}

func (a *Appender) newSegment(base, created int64) {
	l := a.l
	a.seg = l.newSegment(base, created, l.NextGeneration())
	a.rewind()
	l.mu.Lock()
	l.segments = append(l.segments, a.seg)
	l.written, l.tail = 0, nil
	l.mu.Unlock()
}

// newSegment returns an empty segment that is not part of the List yet.
func (l *List) newSegment(base, created int64, generation uint64) *Segment {
	return &Segment{
		list: l, base: base, generation: generation, next: base, maxTime: -1, maxBase: -1, indexed: -1, created: created, index: format.NewSegmentIndex(base),
	}
}

// put adds a batch's bytes to the chunk and writes the chunk when it is full.
func (a *Appender) put(b []byte) error {
	a.pos += int64(len(b))
	for len(b) > 0 {
		n := min(len(b), a.chunk.room())
		a.chunk.add(b[:n])
		if b = b[n:]; a.chunk.room() == 0 {
			if err := a.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// flush writes the whole blocks of the chunk.
func (a *Appender) flush() error {
	parts, size := a.chunk.blocks()
	if size > 0 {
		if err := a.open(); err != nil {
			return err
		}
		o := &a.l.store.o
		o.OnWindow(window.SegmentWrite)
		defer o.OnWindow(window.Idle)
		a.seg.unsynced = true
		pass := a.Lane.Enter(size)
		began := o.Now()
		err := a.out.Write(a.file, parts, a.written)
		if pass.Leave(); err != nil {
			return err
		}
		a.written += int64(size)
		a.writes.Record(int64(size), began, o.Now())
	}
	a.chunk.next()
	return nil
}

// open opens (or creates) the segment's file for direct writes.
func (a *Appender) open() error {
	if a.file != nil {
		return nil
	}
	if !a.seg.hasFile {
		if err := a.l.makeDir(); err != nil {
			return err
		}
	}
	f, err := a.seg.openForWrite(!a.seg.hasFile)
	if err != nil {
		return err
	}
	if a.seg.generation < a.l.store.o.FirstGeneration && !a.seg.unlocked {
		// A killed process of 0.2.0 may still be writing in-place batches here.
		if err := format.LockWhenFree(f); err != nil {
			f.Release()
			return err
		}
		a.seg.unlocked = true
	}
	if !a.seg.hasFile {
		a.seg.hasFile = true
		a.seg.dirDirty = true
	}
	a.file = f
	return nil
}

// publish makes the placed batches part of the List.
func (a *Appender) publish() {
	l, g := a.l, a.seg
	if len(a.placed) == 0 {
		return
	}
	tail := append([]byte(nil), a.chunk.tail()...)
	interval := l.indexInterval.Load()
	last := &a.placed[len(a.placed)-1]
	l.mu.Lock()
	for i := range a.placed {
		p := &a.placed[i]
		if g.addToIndex(&p.h, p.pos, interval); p.h.Unstamped() {
			g.unstamped = max(g.unstamped, cmp.Or(p.Unstamped, a.now))
		}
	}
	l.size += a.kept.RecordBytes(a.pos) - g.bytes()
	g.size = a.pos
	g.setKept(a.pins, a.kept)
	g.next = last.h.NextOffset()
	l.end = g.next
	l.written, l.tail = a.written, tail
	l.mu.Unlock()
	for i := range a.placed {
		p := &a.placed[i]
		l.Producers = format.ApplyBatch(p.Bytes, &p.h, l.Producers, &l.Epochs, &l.Aborted)
		l.Epoch = max(l.Epoch, p.h.LeaderEpoch)
	}
	l.Seq = last.Seq
	a.published, a.end = a.published+len(a.placed), a.pos
	clear(a.placed)
	a.placed = a.placed[:0]
}

// Seal ends the active segment of l, if there is one with data.
func (a *Appender) Seal(l *List) error {
	a.begin(l)
	defer a.finish()
	if a.seg == nil || a.pos == 0 {
		return nil
	}
	return a.seal()
}

// seal ends the segment of the run: its last block is padded, its index goes to a file.
func (a *Appender) seal() error {
	l, g := a.l, a.seg
	l.store.o.OnWindow(window.Seal)
	defer l.store.o.OnWindow(window.Idle)
	if err := a.pad(); err != nil {
		return err
	}
	a.publish()
	l.mu.Lock()
	g.sealed = true
	l.written, l.tail = 0, nil
	l.mu.Unlock()
	if g.pins != nil {
		g.pins.Unswept.Store(true) // it pins no later files any more
	}
	l.SetCheckpointDue()
	a.closeFile()
	a.seg = nil
	a.rewind()
	g.indexDirty = true
	return g.writeIndexFile()
}

// pad completes and writes the last block.
func (a *Appender) pad() error {
	over := a.chunk.size & (format.BlockSize - 1)
	if over == 0 || a.seg.filled <= a.written || disabledrules.PadInPlace {
		a.chunk.pad()
		return a.flush()
	}
	// In-place records may still need what the file has in the rest of the block.
	if err := a.open(); err != nil {
		return err
	}
	b := disk.AlignedAlloc(format.BlockSize)
	if err := format.ReadFull(a.file, b, a.written); err != nil {
		return err
	}
	a.chunk.add(b[over:])
	return a.flush()
}
