package segments

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"millrace/engine/batch"
	"millrace/engine/disk"
	"millrace/engine/format"
	"millrace/internal/disabledrules"
)

// readFilesMax bounds the kept files of one read, because a slow consumer holds their descriptors.
const readFilesMax = 16

// piece is a part of a read from a segment with stubs: one batch in a kept file, or neighbouring batches in the segment itself.
type piece struct {
	item     format.Item // the first
	pos, end int64       // in the segment
	next     int64       // offset behind the piece
	bytes    int
	short    bool // see kept_short.go
}

// keptRead is one read from a segment with stubs.
type keptRead struct {
	r      *Reader
	k      *KeptFiles
	pieces []piece
	behind format.KeptPlace // of the first stub that the read leaves out, if it has come to one
	files  []keptOpen       // by ascending number
	head   []byte
	buf    *buffer // nil: nothing is gathered

	resident bool // bringIn has waited for all batches
}

// keptOpen is a kept file that a read has open.
type keptOpen struct {
	*openFile
	number uint64
	cached bool // it is read through the page cache

	mapAsked bool
	mapped   *mappedUse // nil: the read has no mapping of it
}

// keptUse is the owner of a range of a kept file. It keeps the file open, and its segment's batches from being punched.
type keptUse struct {
	f *openFile
	g *Segment
}

// Release implements Releaser.
func (u keptUse) Release() {
	u.g.users.Add(-1)
	u.f.Release()
}

// readStubs appends the spans of the batches from the item at pos on, which the request must allow. With inMemory no span is a file
// range. It returns the position behind them. Damage behind the first batch only shortens the read.
func (r *Reader) readStubs(dst []Span, pos int64, q *Request, inMemory bool) (_ []Span, info Result, end int64, err error) {
	x := keptRead{r: r, k: r.g.list.kept, head: make([]byte, batch.HeaderSize)}
	defer x.close()
	if err := x.collect(pos, q); err != nil {
		return dst, info, pos, err
	}
	sparse := x.bringIn()
	x.planShort(q, inMemory)
	first := len(dst)
	for i := range x.pieces {
		p := &x.pieces[i]
		switch {
		case p.short:
			dst, err = x.shortSpan(dst, first, &p.item, inMemory)
		case p.item.IsStub():
			dst, err = x.keptSpan(dst, first, &p.item, inMemory)
		default:
			dst, err = r.spans(dst, p.pos, p.end, inMemory)
		}
		if err != nil && i == 0 {
			return dst, info, pos, err
		}
		if err != nil {
			break
		}
		if at := p.item.Kept; r.verifies && p.item.IsStub() {
			r.noteChecked(&p.item, x.file(at.File).openFile, at.Pos)
		}
		info.Bytes += p.bytes
		info.NextOffset, end = p.next, p.end
	}
	if sparse && !inMemory && x.behind.File != 0 {
		x.k.reads.expect(nextRead{r.g, end, *q})
	}
	return dst, info, end, nil
}

// collect finds the pieces of the read, opens their files, and looks at their pages.
func (x *keptRead) collect(pos int64, q *Request) error {
	defer x.look()
	for bytes := 0; pos < x.r.size; {
		item, err := x.r.item(pos)
		if err == nil && bytes > 0 && (bytes+item.Size() > min(q.MaxBytes, residentMax) || item.NextOffset() > q.UpTo || !x.mayOpen(&item)) {
			x.behind = item.Kept
			return nil
		}
		if err == nil && item.IsStub() {
			err = x.open(item.Kept.File)
		} else if err == nil {
			err = x.r.checksum(&item, pos)
		}
		if err != nil && bytes == 0 {
			return err
		}
		if err != nil {
			break
		}
		if n := len(x.pieces); n == 0 || item.IsStub() || x.pieces[n-1].item.IsStub() {
			x.pieces = append(x.pieces, piece{item: item, pos: pos})
		}
		pos += item.Bytes()
		bytes += item.Size()
		p := &x.pieces[len(x.pieces)-1]
		p.end, p.next, p.bytes = pos, item.NextOffset(), p.bytes+item.Size()
	}
	return nil
}

// mayOpen reports whether the read may have the file of an item. While all descriptors of the cache are in use, it gets only one.
func (x *keptRead) mayOpen(item *format.Item) bool {
	return !item.IsStub() || len(x.files) == 0 || x.file(item.Kept.File) != nil || len(x.files) < readFilesMax && !x.k.store.files.exhausted()
}

func (x *keptRead) file(number uint64) *keptOpen {
	for i := range slices.Backward(x.files) {
		if x.files[i].number == number {
			return &x.files[i]
		}
	}
	return nil
}

func (x *keptRead) open(number uint64) error {
	if x.file(number) != nil {
		return nil
	}
	f, err := x.r.g.openKept(number)
	if err == nil {
		x.files = append(x.files, f)
	}
	return err
}

func (x *keptRead) close() {
	if x.buf != nil {
		x.buf.Release()
	}
	for _, f := range x.files {
		if f.mapped != nil {
			f.mapped.Release()
		}
		f.Release()
	}
}

// openKept opens a kept file that a stub of the segment names. The file that the shard writes is read directly: the kernel would
// read ahead, and cache zeros beside a write in flight. A missing file is damage only while the segment is part of its log.
func (g *Segment) openKept(number uint64) (keptOpen, error) {
	k := g.list.kept
	cached := number < k.CachedBelow.Load() || disabledrules.CacheCurrentFile
	f, err := g.list.store.files.acquireKept(k, number, cached)
	if !isMissing(err) {
		return keptOpen{openFile: f, number: number, cached: cached}, err
	}
	g.list.mu.Lock()
	defer g.list.mu.Unlock()
	if g.gone {
		return keptOpen{}, fs.ErrNotExist
	}
	return keptOpen{}, &format.CorruptionError{File: k.Path(number), Pos: -1, Reason: "the kept file is missing"}
}

// keptSpan appends the span of a batch in a kept file, or extends the last span from dst[first] on if the batch follows it.
func (x *keptRead) keptSpan(dst []Span, first int, item *format.Item, inMemory bool) ([]Span, error) {
	f, at, size := x.file(item.Kept.File), item.Kept.Pos, item.Size()
	if inMemory || !f.cached || f.Fd() == disk.NoFD || size < copyBelow {
		mem, err := x.r.readBatch(f, item)
		if err == nil {
			err = x.verifyMemory(f, item, mem)
		}
		if err != nil {
			return dst, err
		}
		return append(dst, Span{Mem: mem, Len: size, Owner: noRelease{}}), nil
	}
	err := format.ReadFull(f, x.head, at)
	if err == nil && !x.resident {
		err = disk.Await(f, at, at+int64(size))
	}
	if err := x.r.g.checkBatch(f, item, x.head, err); err != nil {
		return dst, err
	}
	if err := x.verifyFile(f, item); err != nil {
		return dst, err
	}
	if n := len(dst); n > first && dst[n-1].Owner == Releaser(keptUse{f.openFile, x.r.g}) && dst[n-1].Pos+int64(dst[n-1].Len) == at {
		dst[n-1].Len += size
		return dst, nil
	}
	x.r.g.users.Add(1)
	return append(dst, Span{FD: int(f.Fd()), Pos: at, Len: size, Owner: keptUse{f.retain(), x.r.g}}), nil
}

// readBatch reads the batch of a stub into new memory.
func (r *Reader) readBatch(f *keptOpen, item *format.Item) ([]byte, error) {
	g, at, size := r.g, item.Kept.Pos, item.Size()
	if !r.lane.Open() && (!f.cached || disk.Evicted(f, at, at+int64(size))) {
		defer r.lane.Enter(size).Leave()
	}
	if f.cached {
		b := make([]byte, size)
		return b, g.checkBatch(f, item, b, format.ReadFull(f, b, at))
	}
	from := disk.AlignDown(at)
	blocks := disk.AlignedAlloc(disk.AlignUp(int(at-from) + size))
	b := blocks[at-from:][:size:size]
	return b, g.checkBatch(f, item, b, format.ReadFull(f, blocks, from))
}

// checkBatch turns the result of reading the start b of a stub's batch into an error. The header must be the stub's: a file from
// another backup could have another topic's batch there, with a right checksum.
func (g *Segment) checkBatch(f disk.File, item *format.Item, b []byte, err error) error {
	reason := ""
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		reason = "the file is too short"
	case format.Unreadable(err):
		reason = "the device cannot read it: " + err.Error()
	case err != nil:
		return err
	case item.Matches(b):
		return nil
	default:
		reason = "the header differs from the stub in " + g.Name()
	}
	return g.keptDamage(f.Name(), item, reason)
}

func (g *Segment) keptDamage(path string, item *format.Item, reason string) error {
	return &format.CorruptionError{File: path, Pos: item.Kept.Pos, Reason: fmt.Sprintf("the batch of %s at offset %d: %s", g.list, item.BaseOffset, reason)}
}

// follow returns the batch that a stub of the segment stands for.
func (r *Reader) follow(item *format.Item) ([]byte, error) {
	f, err := r.g.openKept(item.Kept.File)
	if err != nil {
		return nil, err
	}
	defer f.Release()
	r.g.list.store.watched.look(f.openFile, item.Kept.Pos, item.Kept.Pos+int64(item.Size()))
	return r.readBatch(&f, item)
}

// keptPlace returns where the batch with an offset lies in a kept file. It is zero if the segment has the batch itself, or cannot be read.
func (g *Segment) keptPlace(offset int64) format.KeptPlace {
	r, err := g.Open()
	if err != nil {
		return format.KeptPlace{}
	}
	defer r.Close()
	if r.kept.First == 0 {
		return format.KeptPlace{}
	}
	r.x, _ = g.loadIndex() // without an index the search begins at the first batch
	_, item, err := r.find(offset)
	if err != nil {
		return format.KeptPlace{}
	}
	return item.Kept
}
