package segments

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"sync"
	"time"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/engine/internal/gate"
	"millrace/internal/disabledrules"
)

// Reader reads the logical bytes of one segment: file and, for the active one, tail block. It is a snapshot
// without later appends.
type Reader struct {
	g      *Segment
	x      *format.SegmentIndex // may be nil. Lookups take List.mu, because the index of an active segment grows
	size   int64
	disk   int64 // bytes that are in the file
	tail   []byte
	next   int64
	kept   format.KeptRange
	cut    bool
	file   *openFile
	buf    []byte // a window of the segment
	at     int64
	owned  *[]byte
	lane   gate.Lane // that of background work, unless readsFor has chosen another
	loader *loader   // of the same lane
	held   time.Duration
	ahead  int // size of the next window

	verifies    bool        // see checked.go
	checked     []fileRange // what it has verified
	cachedBelow int64       // the first offset of that which is not in the page cache
	looked      fileRange   // see lookAround

	judge       format.Judge
	after, last int64 // position and offset behind the item that was read last
}

// A Reader reads headers through a window: firstWindowBytes at first, then twice as much each time, up to
// windowBytes. Most searches need no more than what lies between two index entries.
const (
	firstWindowBytes = 4 << 10
	windowBytes      = 64 << 10
)

var windows = sync.Pool{New: func() any { b := make([]byte, windowBytes); return &b }}

// Open opens a snapshot of the segment, which the caller must close. It returns fs.ErrNotExist if the segment is gone.
func (g *Segment) Open() (*Reader, error) { return withFile(g.snapshot()) }

// OpenJudged is Open for a reader that also compares the batches with the index and the log's epochs. It takes the write lock for a moment.
func (g *Segment) OpenJudged() (*Reader, error) { return withFile(g.judgedSnapshot()) }

// snapshot is Open without the file.
func (g *Segment) snapshot() (*Reader, error) {
	l := g.list
	l.mu.Lock()
	defer l.mu.Unlock()
	if g.gone {
		return nil, fs.ErrNotExist
	}
	r := &Reader{g: g, size: g.size, disk: g.size, next: g.next, kept: g.kept, cut: g.cut, last: g.base, lane: l.store.o.Gate.Lane(gate.Copy)}
	r.loader = &l.store.copies
	r.judge = format.Judge{Segment: (*windowed)(r), Seed: l.seed, Size: g.size, Next: g.next, Start: l.start}
	if !g.sealed {
		r.disk, r.tail = l.written, l.tail
	}
	g.users.Add(1)
	return r, nil
}

// judgedSnapshot is OpenJudged without the file. Segments and epochs belong together only under the write lock.
func (g *Segment) judgedSnapshot() (*Reader, error) {
	x, err := g.loadIndex()
	if err != nil {
		return nil, err
	}
	g.list.Lock()
	defer g.list.Unlock()
	r, err := g.snapshot()
	if err == nil {
		r.x, r.judge.Index, r.judge.Epochs = x, r.lookupPosition, g.list.Epochs.Clone()
	}
	return r, err
}

// withFile opens the file of a snapshot, or closes the snapshot.
func withFile(r *Reader, err error) (*Reader, error) {
	if err != nil || r.disk == 0 {
		return r, err
	}
	g := r.g
	if r.file, err = g.list.store.files.acquire(g, false, false); isMissing(err) && !g.Info().Gone {
		err = r.damaged(-1, "the segment's file is missing")
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// openIndexed is Open for searches. It may block to read the index.
func (g *Segment) openIndexed() (*Reader, error) {
	x, err := g.loadIndex()
	if err != nil {
		return nil, err
	}
	r, err := g.Open()
	if err == nil {
		r.x = x
	}
	return r, err
}

// Close ends the use of the snapshot. Spans that it has returned stay valid.
func (r *Reader) Close() {
	r.g.users.Add(-1)
	if r.file != nil {
		r.file.Release()
		r.file = nil
	}
	if r.owned != nil {
		windows.Put(r.owned)
		r.owned, r.buf = nil, nil
	}
}

// readAt reads logical bytes.
func (r *Reader) readAt(p []byte, pos int64) error {
	if pos < 0 || pos+int64(len(p)) > r.size {
		return io.ErrUnexpectedEOF
	}
	if pos < r.disk {
		n := min(int64(len(p)), r.disk-pos)
		r.lookAround(pos, pos+n)
		if err := format.ReadFull(r.file, p[:n], pos); err != nil {
			if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
				err = r.damaged(pos, "the file is too short")
			}
			return err
		}
		p, pos = p[n:], pos+n
	}
	copy(p, r.tail[max(0, pos-r.disk):])
	return nil
}

// window returns at least n bytes at pos, or all that are left.
func (r *Reader) window(pos int64, n int) ([]byte, error) {
	if pos >= r.at && pos+int64(n) <= r.at+int64(len(r.buf)) {
		return r.buf[pos-r.at:], nil
	}
	if r.owned == nil {
		r.owned = windows.Get().(*[]byte)
	}
	r.ahead = min(max(2*r.ahead, firstWindowBytes), windowBytes)
	b := (*r.owned)[:min(int64(r.ahead), max(r.size-pos, int64(n)))]
	if err := r.readAt(b, pos); err != nil {
		r.buf = nil
		return nil, err
	}
	r.buf, r.at = b, pos
	return b, nil
}

// windowed lets the Judge look ahead through a Reader's window.
type windowed Reader

// ReadAt implements io.ReaderAt.
func (w *windowed) ReadAt(p []byte, pos int64) (int, error) {
	b, err := (*Reader)(w).window(pos, len(p))
	if err != nil { // the error may be of other bytes of the window
		if err = (*Reader)(w).readAt(p, pos); err == nil {
			return len(p), nil
		}
	}
	return copy(p, b), err
}

// item reads the batch header or the stub at pos. It fails with a CorruptionError unless one begins there that the Judge accepts.
func (r *Reader) item(pos int64) (format.Item, error) {
	if pos+batch.HeaderSize > r.size {
		return format.Item{}, r.damaged(pos, "a batch header is cut off")
	}
	n := batch.HeaderSize
	if r.kept.First != 0 {
		n = int(max(batch.HeaderSize, min(format.StubBytes, r.size-pos)))
	}
	b, err := r.window(pos, n)
	if err != nil {
		return format.Item{}, err
	}
	h, err := format.ParseItem(b[:n], r.g.list.seed)
	if err != nil {
		return h, r.damaged(pos, err.Error())
	}
	last := r.last
	if pos != r.after {
		last, _ = r.lookupPosition(pos)
	}
	if problem := r.judge.Problem(&h, pos, last); problem != "" && !disabledrules.TrustHeaders {
		return h, r.damaged(pos, problem)
	}
	r.after, r.last = pos+h.Bytes(), h.NextOffset()
	return h, nil
}

// verified returns a copy of the batch of the item at pos, whose checksum is right.
func (r *Reader) verified(item *format.Item, pos int64) (b []byte, err error) {
	if item.IsStub() {
		b, err = r.follow(item)
	} else {
		b = make([]byte, item.Size())
		err = r.readAt(b, pos)
	}
	if err != nil {
		return nil, err
	}
	if err := item.Verify(b); err != nil {
		return nil, r.damaged(pos, err.Error())
	}
	return b, nil
}

func (r *Reader) damaged(pos int64, reason string) error {
	return &format.CorruptionError{File: r.g.Path(), Pos: pos, Reason: reason}
}

// lookup returns the last index entry at or below offset, or the start of the segment.
func (r *Reader) lookup(offset int64) (at, pos int64) {
	if r.x == nil {
		return r.g.base, 0
	}
	l := r.g.list
	l.mu.Lock()
	defer l.mu.Unlock()
	return r.x.Offsets.Lookup(offset)
}

// lookupPosition returns the last index entry at or below a position.
func (r *Reader) lookupPosition(position int64) (at, pos int64) {
	if r.x == nil {
		return r.g.base, 0
	}
	l := r.g.list
	l.mu.Lock()
	defer l.mu.Unlock()
	return r.x.Offsets.LookupPosition(position)
}

// readsFor chooses the lane of a request.
func (r *Reader) readsFor(q *Request) {
	if !q.Background {
		r.lane = r.g.list.store.o.Gate.Lane(gate.Fetch).Counting(&r.held)
		r.loader = &r.g.list.store.fetches
	}
}

// find returns the position of the batch that contains offset, or of the first one after it.
func (r *Reader) find(offset int64) (pos int64, h format.Item, err error) {
	_, pos = r.lookup(offset)
	pos = r.skipStubs(pos, offset)
	for before := (format.Item{}); pos < r.size; before, pos = h, pos+h.Bytes() {
		if h, err = r.item(pos); err != nil {
			return pos, h, err
		}
		if h.BaseOffset > offset && before.Length > 0 && !before.IsStub() {
			_, err = r.verified(&before, pos-before.Bytes()) // a wrong length or count would look like a hole
			return pos, h, err
		}
		if h.NextOffset() > offset {
			return pos, h, nil
		}
	}
	return pos, h, io.EOF
}

// skipStubs returns the last of the stubs in a row from pos on that begins at or below an offset, or pos. It does not verify them: a
// wrong offset makes it stop early, or at the damaged stub.
func (r *Reader) skipStubs(pos, offset int64) int64 {
	for next := pos; r.kept.First != 0 && next+format.StubBytes <= r.size; next += format.StubBytes {
		b, err := r.window(next, format.StubBytes)
		if err != nil || b[format.MagicPos] != format.StubMagic || int64(binary.BigEndian.Uint64(b)) > offset {
			break
		}
		pos = next
	}
	return pos
}

// extent finds the end of the range of whole batches that begins with h at start, in a segment without stubs.
func (r *Reader) extent(start int64, h *format.Item, q *Request) (end, next int64, err error) {
	end, next = start+int64(h.Size()), h.NextOffset()
	limit := min(start+int64(min(q.MaxBytes, residentMax)), r.size)
	if err := r.checksum(h, start); err != nil || limit <= end {
		return end, next, err
	}
	walks := q.Checked || r.verifies
	if limit == r.size && r.next <= q.UpTo && !walks {
		return r.size, r.next, nil
	}
	// Jump to the last index entry within both limits, then walk.
	offset, pos := r.lookupPosition(limit)
	if offset > q.UpTo {
		offset, pos = r.lookup(q.UpTo)
	}
	if pos > end && pos <= r.size && !walks {
		end, next = pos, offset
	}
	for end < limit {
		h, err := r.item(end)
		if err != nil {
			return 0, 0, err
		}
		if end+int64(h.Size()) > limit || h.NextOffset() > q.UpTo {
			break
		}
		if err := r.checksum(&h, end); err != nil {
			return 0, 0, err
		}
		end += int64(h.Size())
		next = h.NextOffset()
	}
	return end, next, nil
}

// spans turns [start, end) into spans: a range of the file, and a copy of what is in the tail
// block or too small to be worth a file range. With inMemory all of it is copied.
func (r *Reader) spans(dst []Span, start, end int64, inMemory bool) ([]Span, error) {
	fd := disk.NoFD
	if r.file != nil {
		fd = r.file.Fd()
	}
	fileEnd := min(end, r.disk)
	if inMemory || fd == disk.NoFD || fileEnd-start < copyBelow {
		mem := make([]byte, end-start)
		if err := r.readAt(mem, start); err != nil {
			return dst, err
		}
		return append(dst, Span{Mem: mem, Len: len(mem), Owner: noRelease{}}), nil
	}
	r.lookAround(start, fileEnd)
	if err := disk.BringIn(r.file, start, fileEnd, r.lane); err != nil {
		if errors.Is(err, io.EOF) {
			err = r.damaged(start, "the file is too short")
		}
		return dst, err
	}
	dst = append(dst, Span{FD: int(fd), Pos: start, Len: int(fileEnd - start), Owner: r.file.retain()})
	if fileEnd < end {
		mem := make([]byte, end-fileEnd)
		copy(mem, r.tail[fileEnd-r.disk:])
		dst = append(dst, Span{Mem: mem, Len: len(mem), Owner: noRelease{}})
	}
	return dst, nil
}
