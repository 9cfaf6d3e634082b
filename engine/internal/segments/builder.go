package segments

import (
	"fmt"
	"math"
	"os"
	"slices"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
	"millrace/engine/internal/window"
	"millrace/internal/disabledrules"
)

// Builder writes the file that replaces some segments. No reader sees it before Replace. One goroutine uses a Builder.
type Builder struct {
	g        *Segment
	f        disk.File
	buf      []byte // aligned
	n        int
	written  int64 // bytes in the file
	interval int64
	window   window.ID
	newest   int64 // greatest Info.Newest of the old segments
}

// NewBuilder creates the file for the successor of some neighbouring segments. It writes len(buf) bytes at a time, and buf must be
// aligned. It takes the write lock for a moment.
func (l *List) NewBuilder(old []Info, buf []byte, w window.ID) (*Builder, error) {
	l.Lock()
	g := l.newSegment(old[0].Base, old[0].Created, l.NextGeneration())
	l.Unlock()
	var newest int64
	for _, o := range old {
		newest = max(newest, o.Newest())
		g.created, g.unstamped = min(g.created, o.Created), max(g.unstamped, o.Unstamped)
	}
	var f disk.File
	err := l.inFolder(func() (err error) {
		f, err = l.store.o.OpenDirect(g.Path(), os.O_RDWR|os.O_CREATE|os.O_TRUNC)
		return err
	})
	if err != nil {
		return nil, err
	}
	g.sealed, g.hasFile, g.indexDirty = true, true, true
	return &Builder{g: g, f: f, buf: buf, window: w, newest: newest, interval: l.indexInterval.Load()}, nil
}

// Generation is that of the new segment.
func (w *Builder) Generation() uint64 { return w.g.generation }

// Add appends a batch.
func (w *Builder) Add(b []byte, h *batch.Header) error {
	g := w.g
	if h.BaseOffset < g.next || h.Size() != len(b) {
		panic(fmt.Sprintf("BUG: batch %d..%d (%d bytes of %d) is put behind %d", h.BaseOffset, h.LastOffset(), len(b), h.Size(), g.next))
	}
	if g.unstamped == 0 && h.NumRecords > 0 && h.Unstamped() {
		g.unstamped = w.newest // compaction may have removed the timestamps by which the batch has aged so far
	}
	g.addToIndex(h, g.size, w.interval)
	g.size += int64(len(b))
	g.next = h.NextOffset()
	for len(b) > 0 {
		n := copy(w.buf[w.n:], b)
		w.n += n
		b = b[n:]
		if w.n == len(w.buf) {
			if err := w.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// ReadError is an error of reading the segment that a Builder copies. It says nothing about the writes of the directory.
type ReadError struct{ Err error }

// Error implements error.
func (e ReadError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e ReadError) Unwrap() error { return e.Err }

// Copy adds the batches of r from pos on, also those in kept files. A batch with a wrong checksum is reported and copied as it is, or one bad
// bit would pin its files. Deleted batches are left out from their first damage on. An error of goOn ends the copy.
func (w *Builder) Copy(r *Reader, pos int64, goOn func() error) error {
	var spans []Span
	for pos < r.size {
		err := goOn()
		if err != nil {
			return err
		}
		if spans, _, pos, err = r.readStubs(spans[:0], pos, &Request{UpTo: math.MaxInt64, MaxBytes: len(w.buf)}, true); err != nil {
			if next, ok := r.skipDeleted(pos, err); ok {
				pos = next
				continue
			}
			return ReadError{err}
		}
		for i := 0; i < len(spans) && err == nil; i++ {
			err = w.addAll(spans[i].Mem, r, pos)
		}
		if ReleaseSpans(spans); err != nil {
			return err
		}
	}
	return nil
}

// addAll adds the batches that r has before pos.
func (w *Builder) addAll(b []byte, r *Reader, pos int64) error {
	for len(b) > 0 {
		h, err := batch.ParseHeader(b)
		if err != nil || h.Size() > len(b) || h.BaseOffset < w.g.next {
			return r.damaged(pos, "the batches before this position are out of order")
		}
		if _, err := batch.Validate(b[:h.Size()]); err != nil {
			w.g.list.store.o.Warn("%s: the batch at offset %d is damaged; see: millrace log check: %v", w.g.list, h.BaseOffset, err)
			_ = w.g.list.Corrupt(h.BaseOffset, err) // only for the report
		}
		if err := w.Add(b[:h.Size()], &h); err != nil {
			return err
		}
		b = b[h.Size():]
	}
	return nil
}

// flush writes the buffer, padded to whole blocks; only the last one needs padding.
func (w *Builder) flush() error {
	if w.n == 0 {
		return nil
	}
	whole := disk.AlignUp(w.n)
	clear(w.buf[w.n:whole])
	o := &w.g.list.store.o
	o.OnWindow(w.window)
	defer o.OnWindow(window.Idle)
	lane := o.Gate.Lane(gate.Copy)
	for at := 0; at < whole; {
		n := min(lane.Piece(), whole-at)
		pass := lane.Enter(n)
		_, err := w.f.WriteAt(w.buf[at:at+n], w.written+int64(at))
		if pass.Leave(); err != nil {
			return err
		}
		at += n
	}
	w.written += int64(whole)
	w.n = 0
	return nil
}

// Finish makes the file, its index and their names durable. The last batch must end at next, where the old segments do. The index
// keeps cleaned, the offset up to which the log is compacted.
func (w *Builder) Finish(next, cleaned int64) error {
	g, o := w.g, &w.g.list.store.o
	if g.next != next {
		return &format.CorruptionError{File: g.Path(), Pos: g.size, Reason: fmt.Sprintf("the segments to replace end at offset %d, but their last batch at %d", next, g.next)}
	}
	if err := w.flush(); err != nil {
		return err
	}
	g.index.Cleaned = cleaned
	g.index.Offsets.Trim()
	g.index.Times.Trim()
	o.OnWindow(w.window)
	err := w.f.Fdatasync()
	o.OnWindow(window.Idle)
	if err != nil {
		return err
	}
	if err := w.f.Close(); err != nil {
		return err
	}
	if err := g.writeIndexFile(); err != nil {
		return err
	}
	g.dirDirty = false
	return o.SyncDir(g.list.dir)
}

// Discard deletes what was written.
func (w *Builder) Discard() {
	s := w.g.list.store
	_ = w.f.Close()
	s.indexes.forget(w.g)
	_ = s.o.FS.Remove(w.g.Path())
	_ = s.o.FS.Remove(w.g.indexPath())
}

// Replace puts the finished segment in the place of the first count of basis. It reports false, and changes nothing, if any segment of
// basis is gone or was cut, or if allowed returns false. No read begins between that call and the change. The write lock must be held.
func (w *Builder) Replace(basis []Info, count int, allowed func() bool) bool {
	l := w.g.list
	l.mu.Lock()
	defer l.mu.Unlock()
	first := slices.Index(l.segments, basis[0].Segment)
	if first < 0 || first+len(basis) > len(l.segments) || !allowed() {
		return false
	}
	for i, was := range basis {
		g := l.segments[first+i]
		if cut := g.size != was.Length || g.next != was.Next; g != was.Segment || cut && !(disabledrules.SwapCutSegment && w.window == window.MoveOut) {
			return false
		}
	}
	old := l.segments[first : first+count]
	for _, g := range old {
		l.size -= g.bytes()
	}
	l.size += w.g.bytes()
	l.segments = slices.Concat(l.segments[:first], []*Segment{w.g}, l.segments[first+count:])
	l.abandon(old)
	return true
}
